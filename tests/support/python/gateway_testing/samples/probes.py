"""Adapts each feature's probe to the other feature on its route."""

import contextlib
import functools
from collections.abc import Iterator
from dataclasses import dataclass

from gateway_testing.data import ConflictError, Json, merge, without
from gateway_testing.samples.cases import Site
from gateway_testing.samples.features import Feature, Step

# The parts of an observation that exist only if a request is forwarded.
FORWARDED = ("backend", "mirror", "standby", "attempts", "servers", "connections")


@dataclass(frozen=True)
class Probe:
    """A step as it is sent. `required` says that no finding excuses its failure."""

    name: str
    step: Step
    request: Json
    expect: Json
    required: bool
    traced: bool


def _unless_replaced(expect: Json, owner: Feature, other: Feature | None) -> Json:
    """If both features claim one effect, it stays expected: the status must say which one loses."""
    replaced = set(other.replaces if other else []) - set(owner.replaces)
    return functools.reduce(without, replaced, expect)


def _expectation(step: Step, owner: Feature, other: Feature | None) -> Json:
    expect = _unless_replaced(step.expect, owner, other)
    answers = owner.answers or (other.answers if other else None)
    if "status" not in expect and answers:
        expect = {key: value for key, value in expect.items() if key not in FORWARDED} | {"status": answers}
    elif "status" not in expect:
        expect = {"status": 200, "backend": {}} | expect
    if not isinstance(expect["status"], int):
        return expect
    for feature, partner in [(owner, other), *([(other, owner)] if other else [])]:
        added = merge(feature.always, feature.forwarded if expect.get("backend") is not None else {})
        with contextlib.suppress(ConflictError):
            expect = merge(expect, _unless_replaced(added, feature, partner))
    return expect


def _applies(step: Step, other: Feature | None) -> bool:
    """Whether the other feature, by its definition, leaves what the step relies on."""
    if other is None:
        return True
    relies = {"requests", *step.relies, *(["backend"] if step.reply else [])}
    return relies.isdisjoint([*other.replaces, *(["backend"] if other.answers else [])])


def _own_needs(feature: Feature) -> Json:
    return {name: value for name, value in feature.needs.items() if name not in feature.setup_needs}


def _overlap(first: Json, second: Json) -> bool:
    """Whether both have one of the same fields."""
    common = first.keys() & second.keys()
    return any(not isinstance(first[name], dict) or _overlap(first[name], second[name]) for name in common)


def _requests(step: Step, site: Site, owner: Feature, other: Feature | None) -> Iterator[tuple[str, Json]]:
    """The step's request with the needs of both features, and again in the way that the other feature adds."""
    with contextlib.suppress(ConflictError):
        request = merge(site.needs, merge(step.request, owner.setup_needs if step.bare else owner.needs))
        request = merge(request, other.needs if other else {})
        if step.bare and other and _overlap(_own_needs(owner), other.needs):
            return
        yield "", request
        if other and other.also and (again := merge(request, other.also)) != request:
            if not (again.get("quic") and again.get("version", "2") != "2"):
                yield f" via {other.name}", again


def of_site(site: Site) -> tuple[list[Probe], int]:
    """The probes in the order to send them, and the number of steps that the other feature rules out."""
    probes, ruled_out = [], 0
    for owner in site.features:
        other = next((feature for feature in site.features if feature is not owner), None)
        for number, step in enumerate(owner.steps, 1):
            requests = list(_requests(step, site, owner, other)) if _applies(step, other) else []
            ruled_out += not requests
            for suffix, request in requests:
                required = bool(other and other.optional and not suffix)
                expect = _expectation(step, owner, other)
                # `trace` has no session to log in with, and takes no HTTP version.
                traced = step.traced and not request.get("login") and not request.get("quic")
                traced = traced and not (other and other.answers and not other.steps[0].traced)
                probes.append(Probe(f"{owner.name}#{number}{suffix}", step, request, expect, required, traced))
    return sorted(probes, key=lambda probe: probe.step.last), ruled_out
