"""Routes of each kind, with their hostnames, namespaces and filters."""

import math

from gateway_testing.data import Json
from gateway_testing.manifests import extension_ref
from gateway_testing.shapes import objects as build
from gateway_testing.shapes.model import Shape, each, item_name

# With 16 hostnames, two matches of a page are above the limit that `_refused_routes` sets.
PAGE = "x" * 8192
MATCHES_PER_RULE = 10
MATCHES_PER_ROUTE = 120


def _own_service(name: str, version: int) -> list[Json]:
    route = build.route(name, build.rule(build.backend_ref(name), version))
    return [route, build.service(name, version), build.endpoint_slice(name, version)]


def _on_one_hostname(name: str, version: int, match_type: str, path: str) -> list[Json]:
    rule = build.rule(build.backend_ref("web"), version, matches=[{"path": {"type": match_type, "value": path}}])
    return [build.route(name, rule, hostnames=["shop.example.com"])]


def _grpc(name: str, version: int) -> list[Json]:
    rule = build.rule(build.backend_ref(name), version, matches=[{"method": {"service": "shop.Cart"}}])
    return [build.route(name, rule, kind="GRPCRoute"), *build.backend(name, version)]


def _tls(name: str, version: int) -> list[Json]:
    rule = {"backendRefs": [build.backend_ref(name, weight=1 + version)]}
    parent = {"name": build.GATEWAY, "sectionName": "tls"}
    return [build.route(name, rule, kind="TLSRoute", parentRefs=[parent]), *build.backend(name, version)]


def _passthrough_gateway(_size: int, _version: int) -> list[Json]:
    return [build.gateway(build.GATEWAY, build.listener("TLS", build.HTTPS_PORT, tls={"mode": "Passthrough"}))]


def _selected_namespace(name: str, version: int) -> list[Json]:
    namespace = build.namespace_object(name, served="yes", tier=str(version))
    parent = {"name": build.GATEWAY, "namespace": build.NAMESPACE, "sectionName": "selected"}
    route = build.route(name, build.rule(build.backend_ref(name), version), namespace=name, parentRefs=[parent])
    return [namespace, route, *build.backend(name, 0, name)]


def _selecting_gateway(_size: int, version: int) -> list[Json]:
    allowed = build.selected_namespaces("served", "yes", f"v{version}")
    return [build.gateway(build.GATEWAY, build.listener("HTTP", 8080, name="selected", allowedRoutes=allowed))]


def _page(name: str, body: str) -> list[Json]:
    source = {"type": "ValueRef", "valueRef": build.reference("ConfigMap", name)}
    return [
        build.manifest("HTTPRouteFilter", name, spec={"directResponse": {"statusCode": 200, "body": source}}),
        build.manifest("ConfigMap", name, data={"response.body": body}),
    ]


def _route_to_page(name: str, page: str) -> Json:
    return build.route(name, {"filters": [extension_ref(page)]})


def _injected_credential(name: str, version: int) -> list[Json]:
    injection = {"credentialInjection": {"credential": {"valueRef": {"name": name}}}}
    return [
        build.route(name, build.rule(build.backend_ref("web"), filters=[extension_ref(name)])),
        build.manifest("HTTPRouteFilter", name, spec=injection),
        build.secret(name, {"credential": f"Bearer {name}-{version}"}),
    ]


def _mirror(name: str, version: int) -> list[Json]:
    mirror = {
        "type": "RequestMirror",
        "requestMirror": {"backendRef": build.backend_ref("shadow"), "percent": 1 + version},
    }
    return [build.route(name, build.rule(build.backend_ref("web"), filters=[mirror]))]


def _limited_class(limit: str, value: str) -> Json:
    return build.with_metadata(build.gateway_class(), annotations={f"kubectl-gateway.io/{limit}": value})


def _refused_routes(size: int, version: int) -> list[Json]:
    """`size` matches, in as few Routes as the CRD allows."""
    routes = []
    for first in range(0, size, MATCHES_PER_ROUTE):
        matches = [{"path": {"value": f"/{item_name(index)}"}} for index in range(first, size)[:MATCHES_PER_ROUTE]]
        groups = [matches[start : start + MATCHES_PER_RULE] for start in range(0, len(matches), MATCHES_PER_RULE)]
        rules = [{"matches": group, "filters": [extension_ref("page")]} for group in groups]
        hostnames = [f"{item_name(first)}-{number}.example.com" for number in range(16)]
        routes.append(build.route(item_name(first), *rules, hostnames=hostnames))
    return [_limited_class("max-route-size", "128Ki"), *_page("page", f"{PAGE}{version}"), *routes]


def _foreign_gateway(_size: int, _version: int) -> list[Json]:
    other_class = build.gateway_class("other", controllerName="example.com/other")
    return [other_class, build.gateway("other", gatewayClassName="other")]


SHAPES = [
    Shape("plain-routes", _own_service),
    Shape("paths-of-one-hostname", lambda name, version: _on_one_hostname(name, version, "PathPrefix", f"/{name}")),
    Shape(
        "expressions-of-one-hostname",
        lambda name, version: _on_one_hostname(name, version, "RegularExpression", f"/{name}/[0-9]+"),
    ),
    Shape(
        "equal-routes",
        lambda name, version: _on_one_hostname(name, version, "PathPrefix", "/"),
        problems=each("HTTPRoute EGX-2210", but=1),
    ),
    Shape(
        "wildcard-hostnames",
        lambda name, version: [build.web_route(name, version, hostnames=[f"*.{name}.example.com"])],
        lambda _size, version: [build.web_route("all", version, hostnames=["*.example.com"])],
    ),
    Shape("grpc-routes", _grpc),
    Shape("tls-routes", _tls, _passthrough_gateway),
    Shape("selected-namespaces", _selected_namespace, _selecting_gateway),
    Shape("filters", lambda name, version: [_route_to_page(name, name), *_page(name, f"version {version}")]),
    Shape(
        "routes-of-one-filter",
        lambda name, _version: [_route_to_page(name, "page")],
        lambda _size, version: _page("page", f"version {version}"),
    ),
    Shape(
        "missing-filters",
        lambda name, version: [_route_to_page(name, name), *_page(f"{name}x", str(version))],
        problems=each("HTTPRoute EGX-2205", "HTTPRouteFilter unused"),
    ),
    Shape("injected-credentials", _injected_credential),
    Shape("mirrors-to-one-service", _mirror, lambda _size, version: build.backend("shadow", version)),
    Shape(
        "refused-route",
        shared=_refused_routes,
        problems=lambda size: {"HTTPRoute EGX-2204": math.ceil(size / MATCHES_PER_ROUTE)},
    ),
    Shape(
        "full-namespace",
        lambda name, version: [build.web_route(name, version)],
        lambda _size, _version: [_limited_class("max-namespace-size", "1500")],
        problems=each("HTTPRoute EGX-2204", but=2),
    ),
    Shape(
        "foreign-routes",
        lambda name, version: [build.web_route(name, version, parentRefs=[{"name": "other"}])],
        _foreign_gateway,
    ),
]
