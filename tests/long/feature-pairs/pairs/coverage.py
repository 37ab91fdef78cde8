"""Checks that each field of the CRD schemas has a sample."""

from collections import defaultdict
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

import yaml

from gateway_testing.data import Json
from gateway_testing.mocks.servers import BACKENDS, SERVICES
from gateway_testing.samples import features, sites
from gateway_testing.samples.cases import Case, Layout
from pairs import schemas

EXEMPT = Path(__file__).parent.parent / "exempt.yaml"


@dataclass(frozen=True)
class Coverage:
    """Numbers of fields, and what is wrong. The fields of equal sub-schemas count once."""

    sampled: int
    exempt: int
    errors: list[str]


def _properties(schema: Json) -> Json:
    return _properties(schema["items"]) if "items" in schema else dict(schema.get("properties", {}))


def _shape(schema: Json) -> str:
    return ",".join(f"{name}({_shape(child)})" for name, child in sorted(_properties(schema).items()))


def _fields(schema: Json, path: str) -> Iterator[tuple[str, tuple[str, str]]]:
    """The path of each field, and its identity: the shape of its parent and its name."""
    shape = _shape(schema)
    for name, child in _properties(schema).items():
        yield f"{path}.{name}", (shape, name)
        yield from _fields(child, f"{path}.{name}")


def _paths(value: object, path: str) -> Iterator[str]:
    yield path
    if isinstance(value, list):
        for item in value:
            yield from _paths(item, path)
    elif isinstance(value, dict):
        for name, child in value.items():
            yield from _paths(child, f"{path}.{name}")


def _within(path: str, parent: str) -> bool:
    return f"{path}.".startswith(f"{parent}.")


def check(variables: dict[str, str]) -> Coverage:
    """Compares the schemas with the objects of all features and with exempt.yaml."""
    places: defaultdict[tuple[str, str], list[str]] = defaultdict(list)
    for kind, schema in schemas.specs().items():
        scope = [f"{kind}.{part}" for part in schemas.GATEWAY_API_SCOPE.get(kind, ())] or [kind]
        for path, identity in _fields(schema, kind):
            if any(_within(path, parent) for parent in scope):
                places[identity].append(path)
    variables = variables | dict.fromkeys([*map(str.upper, BACKENDS + SERVICES), "SOCKET"], "")
    written = {
        path
        for name in features.load()
        for manifest in sites.objects_of_case(Case((name,), Layout.ALONE), "gateway", 1, variables)
        for path in _paths(manifest.get("spec"), manifest["kind"])
    }
    exemptions = yaml.safe_load(EXEMPT.read_text())
    unset = [paths for paths in places.values() if written.isdisjoint(paths)]
    used = [{parent for parent in exemptions if any(_within(path, parent) for path in paths)} for paths in unset]
    errors = [f"no feature sets {paths[0]}" for paths, parents in zip(unset, used, strict=True) if not parents]
    errors += [f"the exemption of {path} is not needed" for path in sorted(exemptions.keys() - set().union(*used))]
    return Coverage(len(places) - len(unset), sum(map(bool, used)), errors)
