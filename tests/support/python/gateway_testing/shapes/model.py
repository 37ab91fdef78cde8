"""What a shape is, and the changes that follow from it."""

from collections import Counter
from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass, field
from datetime import datetime, timedelta
from enum import IntEnum

from gateway_testing.data import Json
from gateway_testing.manifests import ENVOY_GATEWAY
from gateway_testing.shapes import objects as build

CONFIGURATION: Json = {
    "apiVersion": f"{ENVOY_GATEWAY}/v1alpha1",
    "kind": "EnvoyGateway",
    "provider": {"type": "Kubernetes"},
    "extensionApis": {"enableBackend": True, "enableLua": True, "enableEnvoyPatchPolicy": True},
}
# How often each change is made. A table that doubles can add to any one round.
ROUNDS = 3
FIRST_CREATION = datetime(2025, 1, 1)

Key = tuple[str, str, str]


def key(item: Json) -> Key:
    return item["kind"], item["metadata"].get("namespace", ""), item["metadata"]["name"]


def item_name(index: int) -> str:
    """All have the same length, so that an item costs the same at each size."""
    return f"app-{index:05}"


def item_index(name: str) -> int:
    return int(name.removeprefix("app-"))


def _created(items: Iterable[Json], second: int) -> list[Json]:
    time = f"{(FIRST_CREATION + timedelta(seconds=second)).isoformat()}Z"
    return [build.with_metadata(item, creationTimestamp=time) for item in items]


def _neighbor(version: int) -> list[Json]:
    """A Route and its backend, in their own namespace."""
    route = build.route("neighbor", build.rule(build.backend_ref("neighbor"), version), namespace="neighbor")
    return _created([route, *build.backend("neighbor", version, "neighbor")], 0)


def _edited(first: list[Json], later: list[Json]) -> list[Json]:
    return [new for old, new in zip(first, later, strict=True) if old != new]


def each(*rows: str, but: int = 0) -> Callable[[int], dict[str, int]]:
    """The problems of a shape in which all items have these rows, except for the `but` oldest."""
    return lambda size: dict.fromkeys(rows, size - but)


def nothing(_name_or_size: object, _version: int) -> list[Json]:
    return []


class Reach(IntEnum):
    """What a change edits. Each has less to do with the items than the one before."""

    SHARED = 0
    ITEM = 1
    NEIGHBOR_ROUTE = 2
    NEIGHBOR_ENDPOINTS = 3


@dataclass(frozen=True)
class Change:
    name: str
    reach: Reach
    written: list[Json]
    deleted: list[Json] = field(default_factory=list)


@dataclass(frozen=True)
class Shape:
    """Any number of items, and the objects that they share. An object that depends on the version gets edited."""

    name: str
    # The objects of one item, from its name and a version.
    item: Callable[[str, int], list[Json]] = nothing
    # The other objects, from the number of items and a version. They replace default objects with the same name.
    shared: Callable[[int, int], list[Json]] = nothing
    # Those of its `rows` that are not valid, from the number of items.
    problems: Callable[[int], Mapping[str, int]] = field(default_factory=each)
    # Whether each item has its own proxies.
    has_many_fleets: bool = False

    def _item(self, index: int, version: int) -> list[Json]:
        return _created(self.item(item_name(index), version), 1 + index)

    def _shared(self, size: int, version: int) -> list[Json]:
        namespaces = [build.namespace_object(name) for name in (build.NAMESPACE, "neighbor")]
        defaults = [build.gateway_class(), build.gateway(), *namespaces, *build.backend("web")]
        return _created({key(item): item for item in defaults + self.shared(size, version)}.values(), 0)

    def objects(self, size: int) -> list[Json]:
        items = [item for index in range(size) for item in self._item(index, 0)]
        return [*self._shared(size, 0), *_neighbor(0), *items]

    def rows(self, size: int) -> dict[str, int]:
        """The rows of `status -A -f`, counted by "KIND CODE", or by "KIND STATE" for those without a finding."""
        rows = Counter(f"{item['kind']} valid" for item in self.objects(size) if "gateway" in item["apiVersion"])
        for row, count in self.problems(size).items():
            rows[row] += count
            rows[f"{row.split()[0]} valid"] -= count
        return {row: count for row, count in rows.items() if count}

    def changes(self, size: int) -> list[Change]:
        """All rounds of each change, in the order in which they are made."""
        changes = []
        for version in range(1, ROUNDS + 1):
            for item in _edited(_neighbor(0), _neighbor(version)):
                reach = Reach.NEIGHBOR_ENDPOINTS if item["kind"] == "EndpointSlice" else Reach.NEIGHBOR_ROUTE
                changes.append(Change(f"edit the neighbor's {item['kind']}", reach, [item]))
            for item in _edited(self._item(size // 2, 0), self._item(size // 2, version)):
                changes.append(Change(f"edit one {item['kind']}", Reach.ITEM, [item]))
            if added := self._item(size + version, 0):
                changes += [Change("add an item", Reach.ITEM, added), Change("remove an item", Reach.ITEM, [], added)]
        for item in _edited(self._shared(size, 0), self._shared(size, 1)):
            changes.append(Change(f"edit the shared {item['kind']}", Reach.SHARED, [item]))
        return changes
