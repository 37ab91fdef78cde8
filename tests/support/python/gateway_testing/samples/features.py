"""Reads catalog/. README.md describes the format."""

import functools
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import yaml

from gateway_testing.data import Json, merge

FOLDER = Path(__file__).parent / "catalog"


@dataclass(frozen=True)
class Step:
    """One request of a probe, and the expected result."""

    request: Json = field(default_factory=dict)
    expect: Json = field(default_factory=dict)
    reply: Json = field(default_factory=dict)
    relies: list[str] = field(default_factory=list)
    bare: bool = False
    last: bool = False
    repeat: int = 1
    tries: int = 1
    traced: bool = True


@dataclass(frozen=True)
class Feature:
    """A group of fields that belong together. `setup` is its sample without these fields."""

    name: str
    sample: Json
    needs: Json
    setup: Json
    setup_needs: Json
    steps: list[Step]
    replaces: list[str]
    invisible: str = ""
    also: Json = field(default_factory=dict)
    always: Json = field(default_factory=dict)
    forwarded: Json = field(default_factory=dict)
    answers: int | None = None
    since: list[int] = field(default_factory=list)
    optional: bool = False
    listener: bool = False


def read(name: str | Path) -> Json:
    """A file of catalog/, or an absolute path. Keys that start with a dot only hold YAML anchors."""
    entries = yaml.load((FOLDER / name).read_text(), getattr(yaml, "CSafeLoader", yaml.SafeLoader))
    return {key: value for key, value in entries.items() if not key.startswith(".")}


def _feature(name: str, entry: dict[str, Any], setups: Json) -> Feature:
    setup: Json = functools.reduce(merge, (setups[used] for used in entry.pop("with", [])), {})
    if ("probe" in entry) == ("invisible" in entry):
        raise ValueError(f"the feature {name} needs either `probe` or `invisible`")
    sample = entry.pop("set")
    return Feature(
        name=name,
        sample=merge(setup.get("set", {}), sample),
        needs=merge(setup.get("needs", {}), entry.pop("needs", {})),
        setup=entry.pop("control", setup.get("set", {})),
        setup_needs=setup.get("needs", {}),
        steps=[Step(**step) for step in entry.pop("probe", [{}])],
        replaces=[*setup.get("replaces", []), *entry.pop("replaces", [])],
        listener=entry.pop("listener", "ClientTrafficPolicy" in sample),
        **entry,
    )


def of_file(file: Path) -> dict[str, Feature]:
    """The features of a file in the catalog's format."""
    setups = read("common/setups.yaml")
    return {name: _feature(name, entry, setups) for name, entry in read(file).items()}


@functools.cache
def load() -> dict[str, Feature]:
    """All features, in the order of their names."""
    features: dict[str, Feature] = {}
    for file in FOLDER.glob("*.yaml"):
        for name, feature in of_file(file).items():
            if name in features:
                raise ValueError(f"two features are named {name}")
            features[name] = feature
    return dict(sorted(features.items()))
