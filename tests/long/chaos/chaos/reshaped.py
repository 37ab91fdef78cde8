"""A route whose rules and backends are inserted, removed, swapped and renamed.

In each version, a request header names the backend that it is for. So one response shows whether versions were mixed.
"""

import json
import random

from . import manifests
from .api import Object
from .manifests import APPS, KEY

NAME = "reshaped"
PUBLIC, PRIVATE = ("left", "right"), "private"
MEANT_FOR = "X-Meant-For"
# Each request's path and API key, and the backends that may serve it. Without a backend, it must get 401.
REQUESTS: list[tuple[str, str | None, tuple[str, ...]]] = [
    ("/", None, PUBLIC),
    ("/optional", None, PUBLIC),
    ("/weighted", None, PUBLIC),
    ("/private", KEY, (PRIVATE,)),
    ("/private", None, ()),
]


def fixed_objects() -> list[Object]:
    """The backends, and the policy that protects one rule."""
    policy = manifests.policy(NAME, "locked")
    policy["spec"]["targetRefs"][0]["sectionName"] = PRIVATE
    return [*(item for name in (*PUBLIC, PRIVATE) for item in manifests.echo(name, [name])), policy]


def route(seed: int, version: int, mislabeled: bool = False) -> Object:
    """With `mislabeled`, the headers name another backend."""
    chance = random.Random(f"{seed} {NAME} {version}")
    result = manifests.route(NAME, version)
    [version_filter] = result["spec"]["rules"][0]["filters"]

    def label(backend: str) -> Object:
        header = {"name": MEANT_FOR, "value": "another" if mislabeled else backend}
        return {"type": "RequestHeaderModifier", "requestHeaderModifier": {"set": [header]}}

    def rule(name: str, path: str, backends: list[str]) -> Object:
        references: list[Object] = [{"name": each, "namespace": APPS, "port": 80} for each in backends]
        filters = [version_filter]
        if len(backends) == 1:
            filters.append(label(backends[0]))
        else:
            references = [each | {"filters": [label(each["name"])]} for each in references]
        return {"name": name, "matches": [{"path": {"value": path}}], "filters": filters, "backendRefs": references}

    rules = [
        rule(PRIVATE, "/private", [PRIVATE]),
        rule(chance.choice(["rest", "others"]), "/", chance.sample(PUBLIC, 1)),
        rule("weighted", "/weighted", chance.sample(PUBLIC, chance.choice([1, 2, 2]))),
    ]
    if chance.random() < 0.5:
        rules.append(rule("optional", "/optional", chance.sample(PUBLIC, 1)))
    result["spec"]["rules"] = chance.sample(rules, len(rules))
    return result


def third_outcome(status: int, body: bytes, backends: tuple[str, ...]) -> str | None:
    """Describes a response that no version gives."""
    if status != (200 if backends else 401):
        return f"status {status}"
    if not backends:
        return None
    echoed = json.loads(body)
    backend, meant_for = echoed["pod"], echoed["headers"].get(MEANT_FOR)
    return None if backend in backends and meant_for == [backend] else f"{backend} got a request for {meant_for}"
