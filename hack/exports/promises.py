"""What a user of a crate can rely on. A later version may add promises, but must not change or remove one."""

from collections.abc import Iterator

from .items import Item, Json, Name, Workspace
from .signatures import UNEXPORTED, Writer

# Each is a subject, and what holds for it.
type Promises = Iterator[tuple[str, str]]

# The compiler implements these, and stable Rust can't name them.
UNSTABLE_TRAITS = ("::Freeze", "::UnsafeUnpin", "::TrivialClone")


def breaks(released: Workspace, current: Workspace, crate: str) -> tuple[list[str], int]:
    """Returns the broken promises, and the number of released paths."""
    old_exports = released.exports(crate)
    new_exports = current.exports(crate)
    found = []
    lost = old_exports.keys() - new_exports.keys()
    for path, _ in sorted(lost):
        if (path.rpartition("::")[0], "type") not in lost:
            found.append(f"{path}: no longer exported")

    # An item goes by the first of its paths in this order, which is the same for both versions.
    def preference(name: Name) -> tuple[bool, int, Name]:
        own_name = released.behind_alias(old_exports[name]).path[-1]
        return not name[0].endswith(f"::{own_name}"), name[0].count("::"), name

    kept = sorted(old_exports.keys() - lost, key=preference)
    old = dict(_of_version(released, {name: old_exports[name] for name in kept}))
    new = dict(_of_version(current, {name: new_exports[name] for name in kept}))
    for subject, promise in sorted(old.items()):
        if subject not in new:
            found.append(f"{subject}: removed")
        elif new[subject] != promise:
            found.append(f"{subject}: changed\n    released: {promise}\n    now:      {new[subject]}")
    return found, len(old_exports)


def _of_version(workspace: Workspace, exports: dict[Name, Item]) -> Promises:
    names: dict[Item, str] = {}
    for (path, _), item in exports.items():
        names.setdefault(workspace.behind_alias(item), path.partition("::")[2])

    for (path, namespace), exported in exports.items():
        name = path.partition("::")[2]
        subject = f"{name} ({namespace})"
        item = workspace.behind_alias(exported)
        writer = Writer(workspace, names, item.crate)
        if not workspace.is_ours(item):
            yield subject, "::".join(item.path)
        elif item.kind in ("struct", "enum", "union", "trait"):
            yield subject, f"{item.kind} {names[item]}"
            if names[item] == name:
                yield from _of_type(writer, name, item)
            if exported.kind == "struct" and _has_constructor(workspace, item):
                yield f"{name} as a constructor, which a type alias is not", ""
        else:
            yield from _of_member(writer, subject, workspace.definition(item))

    for crate, content in workspace.crates.items():
        for entry in content["index"].values():
            if "impl" in entry["inner"] and entry["crate_id"] == 0:
                yield from _of_impl(Writer(workspace, names, crate), entry["inner"]["impl"])


def _has_constructor(workspace: Workspace, struct: Item) -> bool:
    shape, fields = _shape_and_fields(workspace, struct.crate, workspace.details(struct)["kind"])
    return shape != "plain" and all(field["visibility"] == "public" for field in fields)


def _shape_and_fields(workspace: Workspace, crate: str, kind: Json) -> tuple[str, list[Json]]:
    if isinstance(kind, str):
        return "unit", []
    ((shape, details),) = kind.items()
    return shape, workspace.entries(crate, details if shape == "tuple" else details["fields"])


def _listed(entries: list[Json]) -> str:
    return ", ".join(sorted(entry["name"] for entry in entries))


def _of_type(writer: Writer, name: str, item: Item) -> Promises:
    workspace = writer.workspace
    details = workspace.details(item)
    entry = workspace.definition(item)
    writer = writer.with_parameters(details["generics"], "T")
    yield f"{name}, its parameters", writer.text(details["generics"])
    if item.kind == "trait":
        yield from _of_trait(writer, name, details)
    elif item.kind == "enum":
        variants = workspace.entries(item.crate, details["variants"])
        if "non_exhaustive" not in entry["attrs"]:
            yield f"{name}, its complete list of variants", _listed(variants)
        for variant in variants:
            yield f"{name}::{variant['name']}", "variant"
            yield from _of_fields(writer, f"{name}::{variant['name']}", variant, variant["inner"]["variant"]["kind"])
    else:
        yield from _of_fields(writer, name, entry, details["kind"] if item.kind == "struct" else {"union": details})


def _of_fields(writer: Writer, name: str, owner: Json, kind: Json) -> Promises:
    shape, fields = _shape_and_fields(writer.workspace, writer.crate, kind)
    public = [field for field in fields if field["visibility"] == "public" or "variant" in owner["inner"]]
    for field in public:
        yield f"{name}.{field['name']}", writer.text(field["inner"]["struct_field"])
    # Only then can a user write a literal, or a pattern without `..`.
    if public == fields and "non_exhaustive" not in owner["attrs"]:
        yield f"{name}, its complete list of public fields", f"{shape}({_listed(fields)})"


def _of_trait(writer: Writer, name: str, trait: Json) -> Promises:
    required = []
    for member in writer.workspace.entries(writer.crate, trait["items"]):
        yield from _of_member(writer, f"{name}::{member['name']}", member)
        ((kind, details),) = member["inner"].items()
        default = {"function": "has_body", "assoc_const": "value", "assoc_type": "type"}[kind]
        if not details[default]:
            required.append(member)
    yield f"{name}, its required items", _listed(required)
    yield f"{name}, its supertraits", writer.text(trait["bounds"])
    if trait["is_dyn_compatible"]:
        yield f"dyn {name}", ""


def _of_member(writer: Writer, subject: str, entry: Json) -> Promises:
    ((kind, details),) = entry["inner"].items()
    if kind in ("function", "type_alias", "assoc_type"):
        yield subject, writer.with_parameters(details["generics"], "P").text(details)
    elif kind in ("constant", "assoc_const", "static"):
        yield subject, f"{kind}: {writer.text(details['type'])}"
    else:
        yield subject, kind
    if kind == "function" and details["header"]["is_const"]:
        yield f"{subject} as a const fn", ""


def _name_lifetimes(node: Json, names: list[str]) -> Json:
    """Returns `node` with a name for each elided lifetime, and adds all its lifetimes to `names`, in order."""
    if isinstance(node, list):
        return [_name_lifetimes(part, names) for part in node]
    if not isinstance(node, dict):
        return node
    named = dict(node)
    # A reference has `is_mutable`. Without a lifetime, a `dyn` type has a default one instead.
    if node.get("lifetime") == "'_" or ("is_mutable" in node and node.get("lifetime", "") is None):
        named["lifetime"] = f"'{len(names)}"
    if isinstance(named.get("lifetime"), str) and named["lifetime"] not in ["'static", *names]:
        names.append(named["lifetime"])
    return {key: _name_lifetimes(part, names) for key, part in named.items()}


def _of_impl(writer: Writer, block: Json) -> Promises:
    if block["blanket_impl"] or block["is_negative"]:
        return
    # `impl Series<'_>` is the same as `impl<'i> Series<'i>`.
    lifetimes: list[str] = []
    owner_node, trait_node = _name_lifetimes([block["for"], block["trait"]], lifetimes)
    generics = block["generics"]
    writer = writer.with_parameters(generics, "T")
    writer.bound.update({name: f"'{position}" for position, name in enumerate(lifetimes)})
    owner = writer.text(owner_node)
    writer.bound["Self"] = owner
    trait = writer.text(trait_node)
    if UNEXPORTED in owner + trait or trait.endswith(UNSTABLE_TRAITS):
        return
    parameters = [parameter for parameter in generics["params"] if parameter["kind"] != {"lifetime": {"outlives": []}}]
    # rustdoc derives the bounds of an auto trait from private fields.
    bounds = "" if block["is_synthetic"] else writer.text({**generics, "params": parameters})
    if trait:
        yield f"impl {trait} for {owner}", bounds
    for member in writer.workspace.entries(writer.crate, block["items"]):
        if "assoc_type" in member["inner"]:
            yield from _of_member(writer, f"<{owner} as {trait}>::{member['name']}", member)
        elif not trait and member["visibility"] == "public":
            for subject, promise in _of_member(writer, f"{owner}::{member['name']}", member):
                yield subject, f"{promise} {bounds}".strip()
