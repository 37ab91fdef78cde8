"""Reads from a version which backends get each injected credential."""

import json
from dataclasses import dataclass

from edits.edit import Edit, Version
from gateway_testing.data import Json


@dataclass(frozen=True)
class Injection:
    """An HTTPRouteFilter and its backends. While these stay, its credential is replaced in place."""

    name: str
    header: str | None
    backends: frozenset[str]


def _rules(version: Version) -> list[Json]:
    routes = [*version.specs("HTTPRoute").values(), *version.specs("GRPCRoute").values()]
    return [rule for route in routes for rule in route["rules"]]


def _names_filter(owner: Json, name: str) -> bool:
    return any(each.get("extensionRef", {}).get("name") == name for each in owner.get("filters", []))


def _identity(version: Version, reference: Json) -> str:
    addresses = version.specs("Backend").get(reference["name"], {}).get("endpoints")
    return json.dumps([reference.get("kind"), reference["name"], reference.get("port"), addresses])


def _injections(version: Version) -> dict[Injection, Json]:
    """Each has its `credentialInjection`."""
    found = {}
    for name, spec in version.specs("HTTPRouteFilter").items():
        if not (settings := spec.get("credentialInjection")):
            continue
        references = []
        for rule in _rules(version):
            backends = rule.get("backendRefs", [])
            references += [each for each in backends if _names_filter(each, name)]
            if _names_filter(rule, name):
                references += backends
                references += [
                    each["requestMirror"]["backendRef"] for each in rule["filters"] if "requestMirror" in each
                ]
        identities = frozenset(_identity(version, each) for each in references)
        found[Injection(name, settings.get("header"), identities)] = settings
    return found


def in_listener(version: Version) -> dict[Injection, object]:
    """The injections of whole rules, each with its `overwrite`. No slot takes their filters."""
    rules = _rules(version)
    return {
        injection: settings.get("overwrite")
        for injection, settings in _injections(version).items()
        if any(_names_filter(rule, injection.name) for rule in rules)
    }


def rotations(edit: Edit) -> dict[str, str]:
    """For each credential that is replaced in place, the first value that it has in the edit."""
    first: dict[Injection, str] = {}
    rotated = {}
    for version in edit.versions:
        for injection, settings in _injections(version).items():
            secret = version.named("Secret").get(settings["credential"]["valueRef"]["name"], {})
            value = secret.get("stringData", {}).get("credential")
            if value and first.setdefault(injection, value) != value:
                rotated[value] = first[injection]
    return rotated
