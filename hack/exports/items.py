"""The items in rustdoc's JSON files, and the public paths that lead to them."""

import json
import sys
from dataclasses import dataclass
from pathlib import Path
from typing import Any

type Json = Any
# A name or a path, and Rust's namespace for it.
type Name = tuple[str, str]

NAMESPACES = {"function": "value", "constant": "value", "static": "value", "macro": "macro"}
# A module with this name adds the deprecated names to its crate. Its glob import also exports the module itself.
ALIASES_MODULE = "aliases"


@dataclass(frozen=True)
class Item:
    """The place where an item is defined. Unlike rustdoc's IDs, it is the same in the files of all crates."""

    path: tuple[str, ...]
    kind: str

    @property
    def crate(self) -> str:
        return self.path[0]

    @property
    def namespace(self) -> str:
        return NAMESPACES.get(self.kind, "type")


class Workspace:
    def __init__(self, folder: Path) -> None:
        self.crates: dict[str, Json] = {file.stem: json.loads(file.read_bytes()) for file in folder.glob("*.json")}
        self.definitions: dict[Item, Json] = {}
        for crate, content in self.crates.items():
            for number, summary in content["paths"].items():
                if summary["crate_id"] == 0 and number in content["index"]:
                    self.definitions[self.item(crate, number)] = content["index"][number]

    def item(self, crate: str, number: int) -> Item:
        summary = self.crates[crate]["paths"][str(number)]
        return Item(tuple(summary["path"]), summary["kind"])

    def entries(self, crate: str, numbers: list[int]) -> list[Json]:
        return [self.crates[crate]["index"][str(number)] for number in numbers]

    def is_ours(self, item: Item) -> bool:
        return item.crate in self.crates

    def details(self, item: Item) -> Json:
        return self.definition(item)["inner"][item.kind]

    def definition(self, item: Item) -> Json:
        if item not in self.definitions:
            sys.exit(f"error: rustdoc's output has no {item.kind} {'::'.join(item.path)}")
        return self.definitions[item]

    def exports(self, crate: str) -> dict[Name, Item]:
        found = {}

        def visit(path: str, modules: list[Item]) -> None:
            for (name, namespace), item in self._public_names(modules[-1], []).items():
                if item.kind == "module" and name == ALIASES_MODULE:
                    continue
                found[f"{path}::{name}", namespace] = item
                if item.kind == "module" and self.is_ours(item) and item not in modules:
                    visit(f"{path}::{name}", [*modules, item])

        visit(crate, [Item((crate,), "module")])
        return found

    def _public_names(self, parent: Item, importers: list[Item]) -> dict[Name, Item]:
        """What `use parent::*` imports, from a module or an enum."""
        if parent in importers:
            return {}
        if not self.is_ours(parent):
            return {(f"* of {'::'.join(parent.path)}", "type"): parent}
        named = {}
        private = set()
        from_globs: dict[Name, set[Item]] = {}
        children = self.details(parent)["variants" if parent.kind == "enum" else "items"]
        for entry in self.entries(parent.crate, children):
            ((kind, details),) = entry["inner"].items()
            if entry["visibility"] != "public" and kind != "variant":
                private.add((entry["name"], NAMESPACES.get(kind, "type")))
            elif kind == "extern_crate":
                named[details["rename"] or details["name"], "type"] = Item((details["name"],), "module")
            elif kind != "use":
                item = self.item(parent.crate, entry["id"])
                named[entry["name"], item.namespace] = item
            elif details["is_glob"]:
                source = self.item(parent.crate, details["id"])
                for name, item in self._public_names(source, [*importers, parent]).items():
                    from_globs.setdefault(name, set()).add(item)
            else:
                item = self.item(parent.crate, details["id"])
                named[details["name"], item.namespace] = item

        # A module's own names shadow those of its globs, and a name with two meanings can't be used.
        for name, items in from_globs.items():
            if name not in named and name not in private and len(items) == 1:
                named[name] = items.pop()
        return named

    def behind_alias(self, item: Item) -> Item:
        """`New` for `type Old<T> = New<T>`. Any other item is returned as it is."""
        if item.kind != "type_alias" or not self.is_ours(item):
            return item
        alias = self.details(item)
        if "resolved_path" not in alias["type"]:
            return item
        path = alias["type"]["resolved_path"]
        parameters = []
        for parameter in alias["generics"]["params"]:
            name = parameter["name"]
            parameters.append({"lifetime": name} if "lifetime" in parameter["kind"] else {"type": {"generic": name}})
        target = self.item(item.crate, path["id"])
        if self.is_ours(target) and arguments_of(path) == parameters:
            return self.behind_alias(target)
        return item


def arguments_of(path: Json) -> list[Json]:
    return list(path["args"]["angle_bracketed"]["args"]) if path["args"] else []
