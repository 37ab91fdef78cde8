"""One Gateway, with a listener for each scenario."""

from dataclasses import dataclass

from gateway_testing.data import Json
from gateway_testing.manifests import ENVOY_GATEWAY, GATEWAY_API, complete
from gateway_testing.mocks import credentials
from gateway_testing.samples import features

BACKEND_PORT = 20080
MEASURED = "measured"
NAME = "bench"
BACKEND = {"group": ENVOY_GATEWAY, "kind": "Backend", "name": NAME, "port": BACKEND_PORT}

# A kind and its spec.
Policy = tuple[str, Json]


@dataclass(frozen=True)
class Scenario:
    """The measured Route has the policy `own`. Each policy of `neighbors` is on another Route."""

    title: str
    own: Policy | None
    neighbors: list[Policy]


def _sample(name: str) -> Policy:
    return "SecurityPolicy", features.load()[name].sample["SecurityPolicy"]


def _ext_auth(number: int) -> Policy:
    return "SecurityPolicy", {"extAuth": {"http": {"backendRefs": [BACKEND], "path": f"/check/{number}"}}}


JWT = "SecurityPolicy", {"jwt": {"providers": [{"name": NAME, "localJWKS": {"inline": credentials.key_set()}}]}}
LIMIT = "BackendTrafficPolicy", {"rateLimit": {"local": {"rules": [{"limit": {"requests": 10**6, "unit": "Hour"}}]}}}
SECURITY = [JWT, _sample("policy-cors"), _sample("authorization"), _sample("basic-auth"), _ext_auth(0)]
SCENARIOS = [
    Scenario("A plain Route, no policies", None, []),
    Scenario("A plain Route beside six kinds of policies", None, [*SECURITY, LIMIT]),
    Scenario("A Route with a local limit, beside the other five", LIMIT, SECURITY),
    Scenario("A plain Route beside 30 extAuth policies", None, [_ext_auth(number) for number in range(30)]),
]


def hostname(route: str) -> str:
    """Each Route of a listener has its own."""
    return f"{route}.example.com"


def _route(port: int, route: str, policy: Policy | None) -> list[Json]:
    name, parent = f"{route}-{port}", {"name": NAME, "port": port}
    spec = {"parentRefs": [parent], "hostnames": [hostname(route)], "rules": [{"backendRefs": [BACKEND]}]}
    result: list[Json] = [{"kind": "HTTPRoute", "name": name, "spec": spec}]
    if policy:
        kind, fields = policy
        target = {"group": GATEWAY_API, "kind": "HTTPRoute", "name": name}
        result.append({"kind": kind, "name": name, "spec": fields | {"targetRefs": [target]}})
    return result


def objects(ports: range) -> list[Json]:
    """`ports` has the port of each scenario. The proxy has one worker, and otherwise the defaults."""
    proxy = {"group": ENVOY_GATEWAY, "kind": "EnvoyProxy", "name": NAME, "namespace": "default"}
    listeners = [{"name": f"port-{port}", "port": port, "protocol": "HTTP"} for port in ports]
    specs = {
        "GatewayClass": {"controllerName": f"{ENVOY_GATEWAY}/gatewayclass-controller", "parametersRef": proxy},
        "EnvoyProxy": {"concurrency": 1},
        "Gateway": {"gatewayClassName": NAME, "listeners": listeners},
        "Backend": {"endpoints": [{"ip": {"address": "127.0.0.1", "port": BACKEND_PORT}}]},
    }
    result: list[Json] = [{"kind": kind, "name": NAME, "spec": spec} for kind, spec in specs.items()]
    result += [each for each in features.read("common/objects.yaml")["objects"] if each["name"] == "users"]
    for port, scenario in zip(ports, SCENARIOS, strict=True):
        result += _route(port, MEASURED, scenario.own)
        for number, policy in enumerate(scenario.neighbors):
            result += _route(port, f"neighbor-{number}", policy)
    return [complete(short) for short in result]
