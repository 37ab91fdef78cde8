"""Turns a case into objects."""

from collections.abc import Iterator

from gateway_testing.data import Json, Variables, substitute
from gateway_testing.manifests import ENVOY_GATEWAY, GATEWAY_API, ROUTE_POLICIES, complete, extension_ref
from gateway_testing.samples import features
from gateway_testing.samples.cases import Case, Site


def variables(gateway: str, port: int, site: Site) -> Variables:
    """The variables that differ between sites. The names of a site's objects start with `$ID`."""
    return {"GATEWAY": gateway, "ID": gateway + site.letter, "PORT": port, "HOST": f"{site.letter}.example.com"}


def _policy(kind: str, spec: Json, target: Json) -> Json:
    targeted = spec.keys() & {"targetRef", "targetRefs", "targetSelectors"}
    return {"kind": kind, "name": "$ID", "spec": spec if targeted else spec | {"targetRefs": [target]}}


def objects(site: Site) -> Iterator[Json]:
    """The route, backend and policies of a site, with variables."""
    sample = site.sample
    kind, rule = sample.get("routeKind", "HTTPRoute"), dict(sample.get("rule", {}))
    backend = {"group": ENVOY_GATEWAY, "kind": "Backend", "name": "$ID"}
    for index, spec in enumerate(sample.get("HTTPRouteFilter", [])):
        yield {"kind": "HTTPRouteFilter", "name": f"$ID-{index}", "spec": spec}
        rule["filters"] = [*rule.get("filters", []), extension_ref(f"$ID-{index}")]
    if not sample.get("withoutBackend"):
        rule["backendRefs"] = [backend | sample.get("backendRef", {}), *rule.get("backendRefs", [])]
    parent = {"name": "$GATEWAY", "sectionName": site.letter}
    route = {"parentRefs": [parent], "hostnames": ["$HOST"], "rules": [rule]}
    yield {"kind": kind, "name": "$ID", "labels": {"site": "$ID"}, "spec": route}
    endpoints = {"endpoints": [{"ip": {"address": "127.0.0.1", "port": "$MAIN"}}]}
    spec = sample.get("Backend", {})
    yield {"kind": "Backend", "name": "$ID", "spec": spec if "type" in spec else endpoints | spec}
    targets = {
        "ClientTrafficPolicy": {"group": GATEWAY_API, "kind": "Gateway", **parent},
        "BackendTLSPolicy": backend,
        **{policy: {"group": GATEWAY_API, "kind": kind, "name": "$ID"} for policy in ROUTE_POLICIES},
    }
    yield from (_policy(policy, sample[policy], target) for policy, target in targets.items() if policy in sample)
    yield from sample.get("objects", [])


def listener(site: Site, port: int) -> Json:
    """The listener of a site, which is named after its letter."""
    plain = {"name": site.letter, "hostname": f"{site.letter}.example.com", "port": port, "protocol": "HTTP"}
    if not site.needs["tls"]:
        return plain
    return plain | {"protocol": "HTTPS", "tls": {"mode": "Terminate", "certificateRefs": [{"name": site.letter}]}}


def objects_of_case(case: Case, gateway: str, port: int, values: Variables) -> list[Json]:
    """The objects of a case, whose names all start with the Gateway's."""
    sites = case.sites()
    listeners = [listener(site, port) for site in (sites[::-1] if case.second_order else sites)]
    spec = {"gatewayClassName": "pairs", "listeners": listeners, **sites[0].sample.get("Gateway", {})}
    result = [substitute({"kind": "Gateway", "name": gateway, "spec": spec}, {"PORT": port})]
    for site in sites:
        known = {**values, **variables(gateway, port, site)}
        result += [substitute(short, known) for short in objects(site)]
    return [complete(short) for short in result]


def shared_objects(values: Variables) -> list[Json]:
    """The objects that all cases refer to."""
    return [complete(short) for short in substitute(features.read("common/objects.yaml"), values)["objects"]]
