"""Decides from the manifests of an edit whether it may drain its listener."""

import enum
from collections.abc import Callable

from edits import injection
from edits.edit import Edit, Version


class Limit(enum.Enum):
    """Why an edit may drain."""

    LISTENER = "the listener or its ClientTrafficPolicy changes"
    NO_SLOTS = "FilterSlots is disabled"
    UPGRADE = "an upgrade from an older agent"
    WASM = "Wasm"
    DYNAMIC_MODULE = "a dynamic module"
    GEOLOCATION = "a geolocation rule"
    CREDENTIAL = "the filter or the backends of a credential that a rule injects"


def _listener(version: Version) -> object:
    return version.listener, version.specs("ClientTrafficPolicy")


def _extensions(version: Version, field: str) -> object:
    return {name: spec[field] for name, spec in version.specs("EnvoyExtensionPolicy").items() if field in spec}


def _geolocation_rules(version: Version) -> object:
    policies = version.specs("SecurityPolicy").values()
    rules = [rule for spec in policies for rule in spec.get("authorization", {}).get("rules", [])]
    return [rule for rule in rules if "clientIPGeoLocations" in rule.get("principal", {})]


def of_edit(edit: Edit, slots: bool, upgrade: bool) -> Limit | None:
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
        Limit.CREDENTIAL: changes(injection.in_listener),
    }
    return next((limit for limit in Limit if applies[limit]), None)
