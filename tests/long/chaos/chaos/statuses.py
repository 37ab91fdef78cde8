"""Watches the statuses of all objects of the test, and measures how long they lag."""

import asyncio
import contextlib
import json
import time

from gateway_testing.net.connection import BROKEN

from .api import Api, Object, collection
from .manifests import APPS, ENVOY_API, GATEWAY_API, POISONED, TENANT

KINDS = {"Gateway": GATEWAY_API, "HTTPRoute": GATEWAY_API, "SecurityPolicy": ENVOY_API, "EnvoyPatchPolicy": ENVOY_API}
Key = tuple[str, str, str]  # kind, namespace and name
GATEWAY = ("Gateway", APPS, "edge")


def key_of(item: Object) -> Key:
    return item["kind"], item["metadata"]["namespace"], item["metadata"]["name"]


def is_poisoned(item: Object) -> bool:
    return POISONED in item["metadata"].get("labels", {})


def is_quarantined(item: Object) -> bool:
    """A quarantine has no reason of its own, so only the message of a condition shows it."""
    return "rejected by Envoy" in json.dumps(item.get("status", {}))


def describes(item: Object, generation: int) -> bool:
    """Whether the status is for this generation or a later one, and reports an error only for a poisoned object."""
    status = item.get("status", {})
    parts = [status, *status.get("parents", []), *status.get("ancestors", []), *status.get("listeners", [])]
    conditions = [condition for part in parts for condition in part.get("conditions", [])]
    verdicts = [each["status"] for each in conditions if each["type"] in ("Accepted", "ResolvedRefs", "Programmed")]
    return (
        bool(verdicts)
        and all(condition.get("observedGeneration", 0) >= generation for condition in conditions)
        and any(verdict != "True" for verdict in verdicts) == is_poisoned(item)
    )


class Statuses:
    def __init__(self, api: Api) -> None:
        self.api = api
        self.objects: dict[Key, Object] = {}
        self.quarantined: set[Key] = set()  # each object whose status has reported a quarantine

    async def follow(self, kind: str) -> None:
        path = collection(KINDS[kind], kind)
        while True:
            listed = await self.api.get(path)
            self.objects = {key: item for key, item in self.objects.items() if key[0] != kind}
            for item in listed["items"]:
                self.store(item)
            with contextlib.suppress(*BROKEN):
                async for event in self.api.watch(path, listed["metadata"]["resourceVersion"]):
                    if event["type"] == "DELETED":
                        self.objects.pop(key_of(event["object"]), None)
                    elif event["type"] != "ERROR":
                        self.store(event["object"])

    def store(self, item: Object) -> None:
        if item["metadata"]["namespace"] in (APPS, TENANT):
            self.objects[key_of(item)] = item
            if is_quarantined(item):
                self.quarantined.add(key_of(item))

    def route_counts(self) -> set[int]:
        """What `attachedRoutes` of the Gateway's listeners may add up to. A poisoned route may or may not count."""
        routes = [item for key, item in self.objects.items() if key[0] == "HTTPRoute"]
        return {len(routes), len(routes) - sum(map(is_poisoned, routes))}

    async def catch_up(self, written: list[Object], seconds: float) -> tuple[float, list[Key]]:
        """Waits until each status describes the objects as they are now, which includes those just `written`.

        Returns the time that this took, at most `seconds`, and the objects that were last.
        """
        started = time.monotonic()
        # A policy has no status until its route exists.
        pending = {
            key: item["metadata"]["generation"]
            for key, item in self.objects.items()
            if key[0] != "SecurityPolicy" or ("HTTPRoute", key[1], key[2]) in self.objects
        }
        pending |= {key_of(item): item["metadata"]["generation"] for item in written}
        counts: set[int] = set()
        while True:
            last = list(pending)
            counts |= self.route_counts()
            pending = {key: generation for key, generation in pending.items() if not self.has(key, generation, counts)}
            if not pending or time.monotonic() - started > seconds:
                return time.monotonic() - started, last
            await asyncio.sleep(0.05)

    def has(self, key: Key, generation: int, route_counts: set[int]) -> bool:
        item = self.objects.get(key)
        if item is None or not describes(item, generation):
            return False
        listeners = item["status"].get("listeners", [])
        return key != GATEWAY or sum(listener["attachedRoutes"] for listener in listeners) in route_counts
