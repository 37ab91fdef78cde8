"""Reads placements.yaml, and attaches each protection to each kind of target, on each kind of listener."""

import enum
import itertools
from collections.abc import Iterator
from dataclasses import dataclass, field
from pathlib import Path

import yaml

from gateway_testing import manifests
from gateway_testing.data import Json, Variables, substitute
from gateway_testing.manifests import ENVOY_GATEWAY, GATEWAY_API
from gateway_testing.samples import sites

FILE = Path(__file__).parent.parent / "placements.yaml"
# The names in the certificates of the listeners and of the backends.
HOST, BACKEND_HOST = "a.example.com", "backend.example.com"
# The class whose Gateways a policy on a GatewayClass covers. All others have the shared class.
TARGETED_CLASS = "targeted"


@dataclass(frozen=True)
class Protection:
    """One protection, with a client that it must refuse."""

    name: str
    kind: str
    spec: Json
    refused: Json = field(default_factory=dict)
    admitted: Json | None = None
    refusals: list[int | str] = field(default_factory=list)
    keeps_connection: bool = False
    route_reports: bool = False


@dataclass(frozen=True)
class Way:
    """A kind of listener with a kind of Route, and how a client reaches the backend through them."""

    name: str
    protocol: str
    route_kind: str
    request: Json
    tls_mode: str = ""

    @property
    def host(self) -> str:
        """The name in the certificate that the client gets."""
        return BACKEND_HOST if self.tls_mode == "Passthrough" else HOST


WAYS = [
    Way("http", "HTTP", "HTTPRoute", {}),
    Way("grpc", "HTTP", "GRPCRoute", {"grpc": True, "version": "2"}),
    Way("https", "HTTPS", "HTTPRoute", {"tls": True}, "Terminate"),
    Way("tls", "TLS", "TLSRoute", {"tls": True}, "Terminate"),
    Way("tcp-in-tls", "TLS", "TCPRoute", {"tls": True}, "Terminate"),
    Way("passthrough", "TLS", "TLSRoute", {"tls": True}, "Passthrough"),
    Way("tcp", "TCP", "TCPRoute", {}),
    Way("udp", "UDP", "UDPRoute", {"tls": True, "quic": True}),
]


class Target(enum.Enum):
    """Where the protection is attached."""

    NOTHING = "control"
    CLASS = "class"
    GATEWAY = "gateway"
    GATEWAY_SELECTOR = "gateway-selector"
    LISTENER = "listener"
    LISTENER_SET = "listener-set"
    LISTENER_OF_SET = "listener-of-set"
    ROUTE = "route"
    ROUTE_SELECTOR = "route-selector"
    RULE = "rule"
    BACKEND = "backend"
    SERVICE = "service"


class Layout(enum.Enum):
    """What surrounds the listener."""

    ALONE = "alone"
    # Its Gateway also has an HTTPS listener.
    BESIDE_HTTPS = "beside-https"
    # In these, its certificate is missing, and the Route has a second parent on the port.
    SECOND_WILDCARD = "no-certificate-and-wildcard"
    SECOND_NAMESAKE = "no-certificate-and-same-hostname"
    # Its certificate is missing, and an open Route for the hostname and backend is on a wildcard listener.
    OPEN_ROUTE = "no-certificate-and-open-route"


ON_SET = (Target.LISTENER_SET, Target.LISTENER_OF_SET)
ON_GATEWAY = (Target.GATEWAY, Target.GATEWAY_SELECTOR, Target.LISTENER)


@dataclass(frozen=True)
class Placement:
    """One combination. The names of its objects begin with its `identifier`, and it has two ports."""

    protection: Protection
    way: Way
    target: Target
    layout: Layout
    identifier: str
    port: int

    def __str__(self) -> str:
        return f"placements/{self.protection.name}/{self.way.name}/{self.target.value}/{self.layout.value}"

    @property
    def lacks_certificate(self) -> bool:
        """Whether its listener isn't ready."""
        return self.layout not in (Layout.ALONE, Layout.BESIDE_HTTPS)

    @property
    def holder_kind(self) -> str:
        """The kind of the object whose status reports that the protection can't be enforced."""
        is_route = self.protection.kind == "Filter" or self.protection.route_reports
        return self.way.route_kind if is_route else self.protection.kind

    @property
    def may_be_skipped(self) -> bool:
        """Whether its target also covers traffic that the protection isn't meant for, which must keep flowing."""
        # The Gateway API limits a BackendTLSPolicy to TCP.
        is_udp_backend = self.way.protocol == "UDP" and self.target in (Target.BACKEND, Target.SERVICE)
        return self.layout == Layout.BESIDE_HTTPS or (self.protection.kind == "BackendTLSPolicy" and is_udp_backend)


def load() -> list[Protection]:
    """All protections. Keys that start with a dot only hold YAML anchors."""
    entries = yaml.safe_load(FILE.read_text())
    return [Protection(name, **entry) for name, entry in entries.items() if not name.startswith(".")]


def _combinations(protection: Protection) -> Iterator[tuple[Way, Target, Layout]]:
    only = {"Gateway": [Target.GATEWAY], "Filter": [Target.RULE, Target.BACKEND]}
    targets = only.get(protection.kind, [target for target in Target if target != Target.NOTHING])
    if protection.kind == "BackendTLSPolicy":
        # The kind has no selectors, so one would attach it to nothing.
        targets = [target for target in targets if target not in (Target.GATEWAY_SELECTOR, Target.ROUTE_SELECTOR)]
    for way, target in itertools.product(WAYS, [Target.NOTHING, *targets]):
        yield way, target, Layout.ALONE
        if target == Target.GATEWAY:
            yield way, target, Layout.BESIDE_HTTPS
        # A TCPRoute has no hostnames, so a wildcard listener always serves it under other names.
        if way.tls_mode != "Terminate" or way.route_kind == "TCPRoute" or target == Target.CLASS:
            continue
        yield way, target, Layout.SECOND_WILDCARD
        if target in (Target.NOTHING, Target.GATEWAY, *ON_SET):
            yield way, target, Layout.SECOND_NAMESAKE
        if way.protocol == "HTTPS" and target in (Target.NOTHING, Target.ROUTE, Target.RULE, *ON_SET):
            yield way, target, Layout.OPEN_ROUTE


def port_count(protection: Protection) -> int:
    """The number of ports that `place` uses."""
    return sum(_ports_of(target, layout) for _, target, layout in _combinations(protection))


def _ports_of(target: Target, layout: Layout) -> int:
    return 2 if layout == Layout.BESIDE_HTTPS or (layout == Layout.ALONE and target in ON_SET) else 1


def place(protection: Protection, first_port: int) -> list[Placement]:
    """All combinations for `protection`, and the same without it."""
    placed, port = [], first_port
    for index, (way, target, layout) in enumerate(_combinations(protection)):
        placed.append(Placement(protection, way, target, layout, f"p{index:03}", port))
        port += _ports_of(target, layout)
    return placed


def _listener(way: Way, name: str, port: int, hostname: str, secret: str = "a") -> Json:
    listener: Json = {"name": name, "protocol": way.protocol, "port": port}
    if way.protocol not in ("TCP", "UDP"):
        listener["hostname"] = hostname
    if way.tls_mode:
        references = {"certificateRefs": [{"name": secret}]} if way.tls_mode == "Terminate" else {}
        listener["tls"] = {"mode": way.tls_mode, **references}
    return listener


def _gateway(name: str, listeners: list[Json], class_name: str = "pairs", **more: object) -> Json:
    spec = {"gatewayClassName": class_name, "listeners": listeners, **more}
    return {"kind": "Gateway", "name": name, "labels": {"placement": name}, "spec": spec}


def _parents(placement: Placement) -> list[Json]:
    """The object with the listener, and then the second parent or the Gateway of a ListenerSet."""
    way, layout, name, port = placement.way, placement.layout, placement.identifier, placement.port
    listener = _listener(way, "a", port, way.host, "missing" if placement.lacks_certificate else "a")
    second = _listener(way, "b", port, way.host if layout == Layout.SECOND_NAMESAKE else "*.example.com")
    allows_sets: Json = {"allowedListeners": {"namespaces": {"from": "Same"}}}

    def listener_set(set_name: str, listeners: list[Json]) -> Json:
        return {"kind": "ListenerSet", "name": set_name, "spec": {"parentRef": {"name": name}, "listeners": listeners}}

    if layout == Layout.BESIDE_HTTPS:
        return [_gateway(name, [listener, _listener(WAYS[2], "b", port + 1, HOST)])]
    if layout == Layout.ALONE and placement.target in ON_SET:
        return [
            listener_set(name, [listener]),
            _gateway(name, [_listener(WAYS[0], "b", port + 1, HOST)], **allows_sets),
        ]
    if layout == Layout.ALONE:
        return [_gateway(name, [listener], TARGETED_CLASS if placement.target == Target.CLASS else "pairs")]
    if placement.target in ON_GATEWAY:
        # The class merges its Gateways.
        return [_gateway(name, [listener]), _gateway(f"{name}-second", [second])]
    if layout == Layout.SECOND_NAMESAKE:
        unused = _listener(way, "c", port, "c.example.com")
        sets = [listener_set(name, [listener]), listener_set(f"{name}-second", [second])]
        return [*sets, _gateway(name, [unused], **allows_sets)]
    return [listener_set(name, [listener]), _gateway(name, [second], **allows_sets)]


def _backend(placement: Placement) -> tuple[Json, list[Json]]:
    """The backendRef, and the objects behind it."""
    name = placement.identifier
    if placement.target != Target.SERVICE:
        spec = {"endpoints": [{"ip": {"address": "127.0.0.1", "port": "$MAIN"}}]}
        reference = {"group": ENVOY_GATEWAY, "kind": "Backend", "name": name, "port": "$MAIN"}
        return reference, [{"kind": "Backend", "name": name, "spec": spec}]
    ports = [{"name": "main", "port": "$MAIN", "protocol": "UDP" if placement.way.protocol == "UDP" else "TCP"}]
    service = {"kind": "Service", "name": name, "spec": {"clusterIP": "127.0.0.1", "ports": ports}}
    endpoints = {"addressType": "IPv4", "ports": ports, "endpoints": [{"addresses": ["127.0.0.1"]}]}
    endpoint_slice = {
        "kind": "EndpointSlice",
        "name": name,
        "labels": {"kubernetes.io/service-name": name},
        **endpoints,
    }
    return {"group": "", "kind": "Service", "name": name, "port": "$MAIN"}, [service, endpoint_slice]


def _route(placement: Placement, name: str, parents: list[Json], rule: Json) -> Json:
    way = placement.way
    references = [{"kind": parent["kind"], "name": parent["name"]} for parent in parents]
    if placement.layout == Layout.BESIDE_HTTPS:
        references[0]["sectionName"] = "a"
    spec: Json = {"parentRefs": references, "rules": [{"name": "main", **rule}]}
    if way.route_kind not in ("TCPRoute", "UDPRoute"):
        spec["hostnames"] = [way.host]
    version = f"{GATEWAY_API}/v1"
    return {"apiVersion": version, "kind": way.route_kind, "name": name, "labels": {"placement": name}, "spec": spec}


def _policy_target(placement: Placement, parent: Json, backend: Json) -> Json:
    """The fields of a policy that attach it."""
    target, name = placement.target, placement.identifier
    on_route = target in (Target.ROUTE, Target.ROUTE_SELECTOR, Target.RULE)
    reference = {"group": GATEWAY_API, "kind": placement.way.route_kind if on_route else parent["kind"]}
    if target in (Target.GATEWAY_SELECTOR, Target.ROUTE_SELECTOR):
        return {"targetSelectors": [reference | {"matchLabels": {"placement": name}}]}
    differences: dict[Target, Json] = {
        Target.CLASS: {"kind": "GatewayClass", "name": TARGETED_CLASS},
        Target.LISTENER: {"sectionName": "a"},
        Target.LISTENER_OF_SET: {"sectionName": "a"},
        Target.RULE: {"sectionName": "main"},
        Target.BACKEND: {"group": backend["group"], "kind": backend["kind"]},
        Target.SERVICE: {"group": backend["group"], "kind": backend["kind"]},
    }
    return {"targetRefs": [reference | {"name": name} | differences.get(target, {})]}


def _objects_of(placement: Placement) -> list[Json]:
    protection, name = placement.protection, placement.identifier
    parents = _parents(placement)
    reference, backend = _backend(placement)
    shorts = [*parents, *backend]

    open_rule: Json = {"backendRefs": [reference]}
    rule = open_rule
    if placement.target == Target.NOTHING:
        pass
    elif protection.kind == "Gateway":
        parents[0]["spec"] |= protection.spec
    elif protection.kind != "Filter":
        spec = protection.spec | _policy_target(placement, parents[0], reference)
        shorts.append({"kind": protection.kind, "name": name, "spec": spec})
    elif placement.target == Target.RULE:
        rule = open_rule | {"filters": [protection.spec]}
    else:
        rule = {"backendRefs": [reference | {"filters": [protection.spec]}]}

    has_second_parent = placement.layout in (Layout.SECOND_WILDCARD, Layout.SECOND_NAMESAKE)
    shorts.append(_route(placement, name, parents[: 2 if has_second_parent else 1], rule))
    if placement.layout == Layout.OPEN_ROUTE:
        shorts.append(_route(placement, f"{name}-open", parents[1:2], open_rule))
    return shorts


def objects(placed: list[Placement], variables: Variables) -> list[Json]:
    """The objects of all placements, and those that they share."""
    shared = sites.shared_objects(variables)
    shared_class = next(item for item in shared if item["kind"] == "GatewayClass")
    down = {"endpoints": [{"ip": {"address": "127.0.0.1", "port": variables["DOWN"]}}]}
    shorts = [
        {"kind": "GatewayClass", "name": TARGETED_CLASS, "spec": shared_class["spec"]},
        {"kind": "Backend", "name": "down", "spec": down},
    ]
    for placement in placed:
        shorts += [substitute(short, {**variables, "PORT": placement.port}) for short in _objects_of(placement)]
    return shared + [manifests.complete(short) for short in shorts]
