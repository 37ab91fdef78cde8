"""Edits from one feature sample to another."""

import functools
import json
import random
import re
import subprocess
from pathlib import Path

from common.traffic import Probe
from edits.edit import GATEWAY, Place, Version
from gateway_testing import manifests
from gateway_testing.data import Json, substitute
from gateway_testing.samples import features, probes, sites
from gateway_testing.samples.cases import Case, Layout
from gateway_testing.samples.features import Feature, Step

# Their responses depend on other requests, so the responses at rest predict nothing.
STATEFUL = {"admission-control", "circuit-breaker", "health-check-passive", "rate-limit"}
# The features with which Envoy can't serve an upgrade, as EGX-2230 reports. A filter waits for the end of the body
# (ext_proc only in 1.39), or it calls an HTTP service with the method CONNECT.
WAIT_FOR_BODY = ["ext-auth-grpc", "ext-proc", "external-auth-http"]
UNSERVED_UPGRADES = {
    "CONNECT": [{"connect", name} for name in [*WAIT_FOR_BODY, "ext-auth-http"]],
    "spdy/3.1": [{"upgrade", name} for name in WAIT_FOR_BODY],
    "websocket": [{"ext-proc"}],
}
INVALID_FILE = "EGX-9102"
SHORT_DURATION = re.compile(r"\ds|\d+ms")


@functools.cache
def _usable() -> list[Feature]:
    """All edits of a batch share the Gateway, so none can set its fields."""
    return [each for each in features.load().values() if each.name not in STATEFUL and "Gateway" not in each.sample]


def _is_refused(case: Case, place: Place, plugin: Path) -> bool:
    """Whether an object fails validation. The agent would keep its previous version, and delete nothing in its file."""
    objects = manifests.text(sites.objects_of_case(case, place.name, place.port, place.variables))
    command = [str(plugin), "analyze", "-f", "-", "-o", "json"]
    report = json.loads(subprocess.run(command, input=objects, capture_output=True, text=True, check=False).stdout)
    return any(finding["code"] == INVALID_FILE for finding in report.get("findings", []))


def _cases(chance: random.Random, place: Place, plugin: Path) -> list[Case]:
    """A feature alone, and the same without its fields, or another feature, or both."""
    first = chance.choice(_usable())
    other = chance.choice(
        [each for each in _usable() if each is not first and each.needs.get("tls") == first.needs.get("tls")]
    )
    partners = [
        Case((first.name,), Layout.CONTROL),
        Case((other.name,), Layout.ALONE),
        Case((first.name, other.name), Layout.TOGETHER),
    ]
    partner = chance.choice([case for case in partners if not case.conflicts()])
    if partner.layout is Layout.TOGETHER and _is_refused(partner, place, plugin):
        partner = Case((other.name,), Layout.ALONE)
    return chance.sample([Case((first.name,), Layout.ALONE), partner], 2)


def _is_quick(step: Step, request: Json) -> bool:
    slow = any(request.get(key) for key in ("quic", "withheld", "bodyRepeat", "padding"))
    return not slow and "seconds" not in step.reply and step.reply.get("repeat", 0) <= 100


def _is_unserved_upgrade(request: Json, cases: list[Case]) -> bool:
    """Each probe is sent to all versions, so any of the `cases` counts."""
    upgrade = "CONNECT" if request.get("method") == "CONNECT" else request.get("headers", {}).get("upgrade")
    return any(names.issubset(case.names) for names in UNSERVED_UPGRADES.get(upgrade, []) for case in cases)


def _probes(cases: list[Case], place: Place, chance: random.Random) -> list[Probe]:
    found: list[Probe] = []
    for case in cases:
        [site] = case.sites()
        variables = {**place.variables, **sites.variables(place.name, place.port, site)}
        own = []
        for each in probes.of_site(site)[0]:
            if _is_quick(each.step, each.request) and not _is_unserved_upgrade(each.request, cases):
                own.append((each.request, each.step.reply))
        for request, reply in own or [(site.needs | site.features[0].needs, {})]:
            if (probe := Probe(substitute(request, variables), reply)) not in found:
                found.append(probe)
    return [Probe({"version": chance.choice(["1.1", "2"])} | each.request, each.reply) for each in found]


def _attach(item: Json, place: Place) -> None:
    """Points the references to the sample's own Gateway at the listener of the edit."""
    spec = item.get("spec", {})
    for reference in [*spec.get("parentRefs", []), *spec.get("targetRefs", []), spec.get("targetRef", {})]:
        if reference.get("name") == place.name:
            reference.update(name=GATEWAY, sectionName=place.name)


def _steady(value: object) -> None:
    """Lengthens the timeouts that a busy machine exceeds, and lowers the weights that hide a backend at rest."""
    if isinstance(value, list):
        for item in value:
            _steady(item)
    elif isinstance(value, dict):
        for name, item in value.items():
            if name.lower().endswith(("timeout", "request")) and SHORT_DURATION.fullmatch(str(item)):
                value[name] = "30s"
            elif name == "weight":
                value[name] = min(item, 1)
            else:
                _steady(item)


def _version(case: Case, place: Place, probe_count: int) -> Version:
    gateway, *objects = sites.objects_of_case(case, place.name, place.port, place.variables)
    for item in objects:
        _attach(item, place)
        _steady(item)
    [site] = case.sites()
    endpoints = len(site.sample.get("Backend", {}).get("endpoints", [])) or 1
    spread = endpoints + len(site.sample.get("rule", {}).get("backendRefs", []))
    errors = [each.answers for each in site.features if each.answers]
    # Two features can exclude each other, and an older Envoy can lack one.
    if case.layout is Layout.TOGETHER or any(each.since for each in site.features):
        errors.append(500)
    listener = gateway["spec"]["listeners"][0] | {"name": place.name}
    return Version(listener, objects, [spread] * probe_count, tuple(errors), str(case))


def generate(chance: random.Random, place: Place, plugin: Path) -> tuple[list[Version], list[Probe]]:
    """Two versions, and the probes of both."""
    cases = _cases(chance, place, plugin)
    found = _probes(cases, place, chance)
    return [_version(case, place, len(found)) for case in cases], found
