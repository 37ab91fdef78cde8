"""Writes types and signatures as text that doesn't depend on where an item is defined, or on type aliases."""

from dataclasses import dataclass, field, replace

from .items import Item, Json, Workspace, arguments_of

UNEXPORTED = "(not exported)"


@dataclass(frozen=True)
class Writer:
    workspace: Workspace
    # The public path that stands for each exported item.
    names: dict[Item, str]
    # The crate whose IDs the nodes have.
    crate: str
    # What is written for `Self` and for generic parameters.
    bound: dict[str, str] = field(default_factory=dict)

    def with_parameters(self, generics: Json, prefix: str) -> Writer:
        """Writes these parameters by their position, since a user can't depend on their names."""
        bound = dict(self.bound)
        lifetimes = [parameter for parameter in generics["params"] if "lifetime" in parameter["kind"]]
        others = [parameter for parameter in generics["params"] if parameter not in lifetimes]
        for position, parameter in enumerate(lifetimes):
            bound[parameter["name"]] = f"'{prefix.lower()}{position}"
        for position, parameter in enumerate(others):
            bound[parameter["name"]] = f"{prefix}{position}"
        return replace(self, bound=bound)

    def text(self, node: Json) -> str:
        match node:
            case None | {"lifetime": "'_"}:
                return ""
            case str(name) | {"generic": name}:
                return self.bound.get(name, str(name))
            case list():
                texts = [self.text(part) for part in node]
                return ", ".join(text for text in texts if text)
            case {"path": _, "id": _}:
                return self._path(node)
            case {"borrowed_ref": {"lifetime": lifetime, "is_mutable": is_mutable, "type": target}}:
                words = [self.text({"lifetime": lifetime}), "mut" if is_mutable else "", self.text(target)]
                return "&" + " ".join(word for word in words if word)
            case {"tuple": parts}:
                return f"({self.text(parts)})"
            case {"sig": signature}:
                return self._function(node, signature)
            case {"angle_bracketed": {"args": arguments, "constraints": constraints}}:
                return self.text(arguments + constraints)
            case {"kind": {"type": {"is_synthetic": True}}}:
                # The parameter for an `impl Trait` argument repeats that argument, as the source spells it.
                return ""
            case {"resolved_path": part} | {"primitive": part} | {"type": part} | {"lifetime": part} if len(node) == 1:
                return self.text(part)
            case dict():
                parts = {key: self.text(part) for key, part in node.items() if part}
                return " ".join(f"{key}({text})" for key, text in parts.items() if text)
        return str(node)

    def _function(self, function: Json, signature: Json) -> str:
        inputs = []
        for name, kind in signature["inputs"]:
            inputs.append(("self: " if name == "self" else "") + self.text(kind))
        qualifiers = [word for word in ("async", "unsafe") if function["header"][f"is_{word}"]]
        output = self.text(signature["output"]) or "()"
        generics = self.text(function.get("generics"))
        return " ".join([*qualifiers, f"fn({', '.join(inputs)}) -> {output}", generics]).strip()

    def _path(self, path: Json) -> str:
        if str(path["id"]) not in self.workspace.crates[self.crate]["paths"]:
            # It is defined inside a function.
            return f"{path['path']} {UNEXPORTED}"
        item = self.workspace.item(self.crate, path["id"])
        if not self.workspace.is_ours(item):
            name = "::".join(item.path)
        elif item.kind == "type_alias":
            return self._expand(item, arguments_of(path))
        else:
            name = self.names.get(item, f"{item.path[-1]} {UNEXPORTED}")
        arguments = self.text(path["args"])
        return f"{name}<{arguments}>" if arguments else name

    def _expand(self, item: Item, arguments: list[Json]) -> str:
        alias = self.workspace.details(item)
        inside = replace(self, crate=item.crate, bound={})
        lifetimes = [self.text(argument) for argument in arguments if "lifetime" in argument]
        others = [self.text(argument) for argument in arguments if "lifetime" not in argument]
        for parameter in alias["generics"]["params"]:
            ((kind, details),) = parameter["kind"].items()
            given = lifetimes if kind == "lifetime" else others
            inside.bound[parameter["name"]] = given.pop(0) if given else inside.text(details.get("default"))
        return inside.text(alias["type"])
