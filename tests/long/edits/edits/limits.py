"""Decides from the manifests of an edit whether it may drain its listener."""

import enum
from collections.abc import Callable

from edits.edit import Edit, Version
from gateway_testing.agent import Profile
from gateway_testing.data import Json


class Limit(enum.Enum):
    """Why an edit may drain."""

    LISTENER = "the listener or its ClientTrafficPolicy changes"
    NO_SLOTS = "FilterSlots is disabled"
    UPGRADE = "an upgrade from an older agent"
    WASM = "Wasm"
    DYNAMIC_MODULE = "a dynamic module"
    GEOLOCATION = "a geolocation rule"
    SHARED_CREDENTIAL = "a rule's injected credential with a shared cluster"


def _listener(version: Version) -> object:
    return version.listener, version.specs("ClientTrafficPolicy")


def _extensions(version: Version, field: str) -> object:
    return {name: spec[field] for name, spec in version.specs("EnvoyExtensionPolicy").items() if field in spec}


def _geolocation_rules(version: Version) -> object:
    policies = version.specs("SecurityPolicy").values()
    rules = [rule for spec in policies for rule in spec.get("authorization", {}).get("rules", [])]
    return [rule for rule in rules if "clientIPGeoLocations" in rule.get("principal", {})]


def _credentials(version: Version, rule: Json) -> list[object]:
    """The rule's filters that inject a credential, each with its Secret if that belongs to the edit."""
    names = [each["extensionRef"]["name"] for each in rule.get("filters", []) if "extensionRef" in each]
    filters, secrets = version.specs("HTTPRouteFilter"), version.named("Secret")
    return [
        (name, injection, secrets.get(injection["credential"]["valueRef"]["name"]))
        for name in names
        if (injection := filters[name].get("credentialInjection"))
    ]


def _traffic_policies(version: Version, rule: Json) -> list[Json]:
    """The settings of the policies that can apply to the rule. They can start or end the sharing of its cluster."""
    return [
        {field: value for field, value in spec.items() if field != "targetRefs"}
        for spec in version.specs("BackendTrafficPolicy").values()
        if any(target.get("sectionName") in (None, rule.get("name")) for target in spec.get("targetRefs", [{}]))
    ]


def _shared_credentials(version: Version) -> object:
    """Only a rule with one backend, which has no filters, can share a cluster."""
    found = []
    for route in [*version.specs("HTTPRoute").values(), *version.specs("GRPCRoute").values()]:
        for rule in route["rules"]:
            backends = rule.get("backendRefs", [])
            if len(backends) == 1 and not backends[0].get("filters") and (injected := _credentials(version, rule)):
                found.append((injected, _traffic_policies(version, rule)))
    return found


def of_edit(edit: Edit, profile: Profile, slots: bool, upgrade: bool) -> Limit | None:
    """The first limit that applies. A feature that is the same in all versions allows no drain."""

    def changes(part: Callable[[Version], object]) -> bool:
        return any(part(version) != part(edit.versions[0]) for version in edit.versions[1:])

    applies = {
        Limit.LISTENER: changes(_listener),
        Limit.NO_SLOTS: not slots,
        Limit.UPGRADE: upgrade,
        Limit.WASM: changes(lambda version: _extensions(version, "wasm")),
        Limit.DYNAMIC_MODULE: changes(lambda version: _extensions(version, "dynamicModule")),
        Limit.GEOLOCATION: changes(_geolocation_rules),
        Limit.SHARED_CREDENTIAL: profile is Profile.LEAN and changes(_shared_credentials),
    }
    return next((limit for limit in Limit if applies[limit]), None)
