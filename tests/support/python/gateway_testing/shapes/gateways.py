"""Gateways, with their GatewayClasses and EnvoyProxies."""

from gateway_testing.data import Json
from gateway_testing.manifests import GATEWAY_API
from gateway_testing.shapes import objects as build
from gateway_testing.shapes.model import Shape, each


def _envoy_proxy(name: str, version: int, **fields: object) -> Json:
    return build.manifest("EnvoyProxy", name, spec={"concurrency": 1 + version, **fields})


def _class_with_proxy(name: str) -> Json:
    return build.gateway_class(name, parametersRef=build.reference("EnvoyProxy", name, namespace=build.NAMESPACE))


def _gateway_with_route(name: str, version: int, **fields: object) -> list[Json]:
    return [build.gateway(name, **fields), build.web_route(name, version, parentRefs=[{"name": name}])]


def _own_proxy(name: str, version: int) -> list[Json]:
    infrastructure = {"parametersRef": build.reference("EnvoyProxy", name)}
    return [*_gateway_with_route(name, version, infrastructure=infrastructure), _envoy_proxy(name, version)]


def _own_class(name: str, version: int) -> list[Json]:
    return [_class_with_proxy(name), _envoy_proxy(name, version), *_gateway_with_route(name, 0, gatewayClassName=name)]


def _merged(name: str, version: int) -> list[Json]:
    listener = build.listener("HTTP", build.HTTP_PORT, hostname=f"{name}.example.com")
    return _gateway_with_route(name, version, listeners=[listener])


def _policy_of_all_gateways(_size: int, version: int) -> list[Json]:
    selector = {"group": GATEWAY_API, "kind": "Gateway", "matchLabels": {"tier": "edge"}}
    return [
        build.manifest("BackendTrafficPolicy", "all", spec={"targetSelectors": [selector], **build.timeout(version)})
    ]


def _labeled_gateway(name: str, version: int) -> list[Json]:
    gateway, route = _gateway_with_route(name, version)
    return [build.with_metadata(gateway, labels={"tier": "edge"}), route]


def _missing_parent(name: str, version: int) -> list[Json]:
    return [build.gateway(f"{name}x"), build.web_route(name, version, parentRefs=[{"name": name}])]


SHAPES = [
    Shape("gateways", _own_proxy, has_many_fleets=True),
    Shape(
        "gateways-of-one-proxy",
        _gateway_with_route,
        lambda _size, version: [_class_with_proxy(build.CLASS), _envoy_proxy(build.CLASS, version)],
        has_many_fleets=True,
    ),
    Shape("gateways-of-one-policy", _labeled_gateway, _policy_of_all_gateways, has_many_fleets=True),
    Shape("gateway-classes", _own_class, has_many_fleets=True),
    Shape(
        "merged-gateways",
        _merged,
        lambda _size, _version: [_class_with_proxy(build.CLASS), _envoy_proxy(build.CLASS, 0, mergeGateways=True)],
    ),
    Shape("missing-gateways", _missing_parent, problems=each("HTTPRoute EGX-1103"), has_many_fleets=True),
]
