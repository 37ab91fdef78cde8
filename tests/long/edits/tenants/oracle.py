"""What must hold of an observation: it equals that of a fresh agent, and each mistake closes only its own requests."""

from collections.abc import Mapping
from typing import TypeVar

from tenants.objects import BYSTANDERS, PLATFORM, Gateway
from tenants.observation import Observation, Probe
from tenants.world import Certificates, Pem, Policy, Rule, Tenant, World

Key = TypeVar("Key")


def _compare(ours: Mapping[Key, object], fresh: Mapping[Key, object], exempt: list[Key]) -> list[str]:
    keys = [key for key in {**ours, **fresh} if key not in exempt and ours.get(key) != fresh.get(key)]
    return [f"{key}: {ours.get(key)}, and a fresh agent has {fresh.get(key)}" for key in keys]


def differences(world: World, ours: Observation, fresh: Observation) -> list[str]:
    """Either object of a rejected pair may lose. Other rows can name a patch that has lost."""
    rivals = world.rivals_of_patch()
    probes = [probe for probe in ours.outcomes if rivals and probe.name == "extra"]
    in_pair = [f"EnvoyPatchPolicy {PLATFORM}/extra", *(f"HTTPRoute {name}/second" for name in rivals)]
    rows = []
    for key, status in [*ours.statuses.items(), *fresh.statuses.items()]:
        if rivals and (key[0] in in_pair or f"{PLATFORM}/extra" in status):
            rows.append(key)
    return _compare(ours.outcomes, fresh.outcomes, probes) + _compare(ours.statuses, fresh.statuses, rows)


def _has_valid_listener(world: World, name: str, tenant: Tenant, gateway: Gateway) -> bool:
    certificates = {
        Certificates.OWN: [tenant.certificate],
        Certificates.WILDCARD: [world.wildcard],
        Certificates.BOTH: [tenant.certificate, world.wildcard],
    }
    pems = certificates[tenant.certificates] + ([tenant.ca] if tenant.policy is Policy.OWN_CA else [])
    if gateway is Gateway.STAGING:
        pems.append(world.staging_ca)
    is_evicted = gateway is Gateway.PRODUCTION and name == world.evicted
    return Pem.UNREADABLE not in pems and tenant.policy is not Policy.TYPO and not is_evicted


def required_status(world: World, probe: Probe) -> int | None:
    """The status of a request that no mistake may affect."""
    if probe.name == "status":
        return 204
    if probe.path == "/admin":
        return 403
    tenant = (BYSTANDERS | world.present()).get(probe.name)
    if tenant is None or (probe.has_tls and not _has_valid_listener(world, probe.name, tenant, probe.gateway)):
        return None
    is_staging = probe.gateway is Gateway.STAGING
    if is_staging and (not tenant.is_on_staging or world.staging_policy is Policy.TYPO):
        return None
    is_rejected = tenant.rule is Rule.TYPO or (tenant.rule is Rule.LARGE_REGEX and is_staging)
    return None if is_rejected and probe.path != "/" else 200


def wrongly_closed(world: World, observation: Observation) -> list[str]:
    """A fresh agent could blame the same wrong object."""
    wrong = []
    for probe, outcome in observation.outcomes.items():
        if required_status(world, probe) not in (None, outcome.status):
            wrong.append(f"{probe}: {outcome}, although no mistake concerns it")
    return wrong
