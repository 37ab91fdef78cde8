"""Reads variants/, and turns each variant into objects. README.md describes the format."""

from dataclasses import dataclass, field
from pathlib import Path

import yaml

from gateway_testing import manifests
from gateway_testing.data import Json, Variables, substitute
from gateway_testing.samples import sites
from gateway_testing.samples.cases import Site

FOLDER = Path(__file__).parent.parent / "variants"
# The headers that the mock authorizer and the mock processor set.
SECOND_MATCHES = [
    {"headers": [{"name": "x-helper-user", "value": "ann"}]},
    {"headers": [{"name": "x-processed", "value": "yes"}]},
]
# The name in the certificate of each listener.
TLS_HOST = "a.example.com"
# The Envoy of the class `reordered` runs Lua after authorization and local rate limits.
REORDERED = [{"name": "envoy.filters.http.lua", "after": "envoy.filters.http.local_ratelimit"}]


@dataclass(frozen=True)
class Variant:
    """One configuration of a protection, with its clients."""

    name: str
    first: Json
    refused: dict[int | str, list[Json]]
    admitted: list[Json] = field(default_factory=list)
    second: Json | None = None
    admitted_by_second: list[Json] = field(default_factory=list)
    needs: Json = field(default_factory=dict)
    listener: Json = field(default_factory=dict)
    own_port: bool = False
    reordered: bool = False
    since: list[int] = field(default_factory=list)

    @property
    def has_own_port(self) -> bool:
        """The others share a listener, so that the fleet stays small enough for filter slots."""
        has_listener_settings = self.first.keys() & {"ClientTrafficPolicy", "Gateway"}
        return bool(self.own_port or self.reordered or self.listener or self.needs.get("tls") or has_listener_settings)


@dataclass(frozen=True)
class Placed:
    """A variant, and where Envoy serves it."""

    variant: Variant
    identifier: str
    gateway: str
    host: str
    port: int


def load() -> list[Variant]:
    """All variants. Keys that start with a dot only hold YAML anchors."""
    variants = []
    for file in sorted(FOLDER.glob("*.yaml")):
        for name, entry in yaml.load(file.read_text(), getattr(yaml, "CSafeLoader", yaml.SafeLoader)).items():
            if name.startswith("."):
                continue
            variant = Variant(f"{file.stem}/{name}", **entry)
            if not variant.refused or not (variant.admitted or variant.admitted_by_second):
                raise ValueError(f"{variant.name} needs a client that is refused, and one that is admitted")
            variants.append(variant)
    return variants


def place(variants: list[Variant], shared_port: int) -> list[Placed]:
    """Gives each variant a hostname on `shared_port`, or one of the ports after it."""
    placed, port = [], shared_port
    for index, variant in enumerate(variants):
        identifier = f"v{index:03}"
        if variant.has_own_port:
            port += 1
            placed.append(Placed(variant, identifier, identifier, TLS_HOST, port))
        else:
            placed.append(Placed(variant, identifier, "shared", f"{identifier}.example.com", shared_port))
    return placed


def _gateway(placed: Placed) -> Json:
    variant = placed.variant
    listener = {"name": "a", "port": placed.port, "protocol": "HTTP"}
    if variant.needs.get("tls"):
        listener |= {"protocol": "HTTPS", "tls": {"mode": "Terminate", "certificateRefs": [{"name": "a"}]}}
    listener = {key: value for key, value in (listener | variant.listener).items() if value is not None}
    spec = {"gatewayClassName": "reordered" if variant.reordered else "pairs", "listeners": [listener]}
    return {"kind": "Gateway", "name": placed.gateway, "spec": spec | variant.first.get("Gateway", {})}


def _route_objects(sample: Json, variables: Variables) -> list[Json]:
    objects = [substitute(short, variables) for short in sites.objects(Site("a", [], sample, {}))]
    for short in objects:
        if short["kind"] == "TCPRoute":
            del short["spec"]["hostnames"]
        if short["kind"] == "TLSRoute":
            short["apiVersion"] = f"{manifests.GATEWAY_API}/v1"
    return objects


def objects(all_placed: list[Placed], variables: Variables) -> list[Json]:
    """The objects of all variants, and those that they share."""
    gateways: dict[str, Json] = {}
    shorts: list[Json] = []
    for placed in all_placed:
        known = {**variables, "GATEWAY": placed.gateway, "HOST": placed.host, "PORT": placed.port}
        gateways[placed.gateway] = substitute(_gateway(placed), known)
        shorts += _route_objects(placed.variant.first, known | {"ID": placed.identifier})
        if (second := placed.variant.second) is not None:
            sample = second | {"rule": second.get("rule", {}) | {"matches": SECOND_MATCHES}}
            shorts += _route_objects(sample, known | {"ID": f"{placed.identifier}-second", "MAIN": known["SECOND"]})

    shared = sites.shared_objects(variables)
    for item in list(shared):
        if item["kind"] == "EnvoyProxy":
            spec = item["spec"] | {"filterOrder": REORDERED}
            shorts.append({"kind": "EnvoyProxy", "name": "reordered", "spec": spec})
        if item["kind"] == "GatewayClass":
            spec = item["spec"] | {"parametersRef": item["spec"]["parametersRef"] | {"name": "reordered"}}
            shorts.append({"kind": "GatewayClass", "name": "reordered", "spec": spec})
    shorts += [
        {"kind": "ConfigMap", "name": "other-ca", "data": {"ca.crt": variables["OTHER_CA_CERT"]}},
        {"kind": "Secret", "name": "other-keys", "stringData": {"bob": "other-key"}},
        # The user bob has the password "password".
        {"kind": "Secret", "name": "other-users", "stringData": {".htpasswd": "bob:{SHA}W6ph5Mm5Pz8GgiULbPgzG37mj9g="}},
        {
            "kind": "Backend",
            "name": "down",
            "spec": {"endpoints": [{"ip": {"address": "127.0.0.1", "port": variables["DOWN"]}}]},
        },
    ]
    return shared + [manifests.complete(short) for short in [*gateways.values(), *shorts]]
