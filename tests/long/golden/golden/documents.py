"""Reads and writes YAML, with libyaml."""

from pathlib import Path
from typing import Any

import yaml

Object = dict[str, Any]


class GoldenError(Exception):
    """A wrong argument or file. The message is for the user."""


class Loader(yaml.CSafeLoader):
    """Keeps timestamps as strings."""


Loader.yaml_implicit_resolvers = {
    first: [(tag, pattern) for tag, pattern in resolvers if tag != "tag:yaml.org,2002:timestamp"]
    for first, resolvers in yaml.CSafeLoader.yaml_implicit_resolvers.items()
}


class Dumper(yaml.CSafeDumper):
    """Writes no anchors."""

    def ignore_aliases(self, data: object) -> bool:
        return True


def load(path: Path) -> Any:  # noqa: ANN401
    try:
        return yaml.load(path.read_text(encoding="utf-8"), Loader)
    except (OSError, UnicodeError, yaml.YAMLError) as error:
        raise GoldenError(f"{path} can't be read: {error}") from error


def write(path: Path, *documents: object) -> None:
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(yaml.dump_all(documents, Dumper=Dumper, sort_keys=False, width=1000), encoding="utf-8")


def object_key(manifest: Object) -> str:
    """KIND/NAMESPACE/NAME."""
    metadata = manifest.get("metadata") or {}
    return f"{manifest.get('kind')}/{metadata.get('namespace') or ''}/{metadata.get('name')}"
