"""Backends of each kind, with their endpoints, ReferenceGrants and BackendTLSPolicies."""

from gateway_testing.data import Json
from gateway_testing.shapes import objects as build
from gateway_testing.shapes.model import Shape, each, item_index


def _route_to(name: str, backend: Json, version: int = 0) -> Json:
    return build.route(name, build.rule(backend, version))


def _slice_of_web(name: str, version: int) -> list[Json]:
    endpoints = [{"addresses": [build.address(10 + 4 * item_index(name) + version)], "conditions": {"ready": True}}]
    return [build.with_metadata(build.endpoint_slice("web"), name=name) | {"endpoints": endpoints}]


def _backend_object(name: str, version: int) -> Json:
    endpoint = {"ip": {"address": build.address(version), "port": build.BACKEND_PORT}}
    return build.manifest("Backend", name, spec={"endpoints": [endpoint]})


def _service_import(name: str, version: int) -> list[Json]:
    ports = [{"name": "http", "port": build.BACKEND_PORT, "protocol": "TCP"}]
    labels = {"multicluster.kubernetes.io/service-name": name}
    return [
        _route_to(name, build.reference("ServiceImport", name, port=build.BACKEND_PORT)),
        build.manifest("ServiceImport", name, spec={"type": "ClusterSetIP", "ips": ["10.96.0.3"], "ports": ports}),
        build.with_metadata(build.endpoint_slice(name, version), labels=labels),
    ]


def _services(version: int) -> list[Json]:
    """The targets of a ReferenceGrant for the Service `web`."""
    return [build.reference("Service", "web"), build.reference("Service", f"v{version}")]


def _granted_namespace(name: str, version: int) -> list[Json]:
    route = build.route(name, build.rule(build.backend_ref("web", namespace=build.NAMESPACE)), namespace=name)
    return [build.namespace_object(name), route, build.grant(name, "HTTPRoute", name, *_services(version))]


def _route_to_other_namespace(name: str, version: int) -> list[Json]:
    return [
        _route_to(name, build.backend_ref(name, namespace="services"), version),
        *build.backend(name, 0, "services"),
    ]


def _granted_service(name: str, version: int) -> list[Json]:
    targets = [build.reference("Service", name), build.reference("Service", f"{name}-v{version}")]
    grant = build.grant(name, "HTTPRoute", build.NAMESPACE, *targets, namespace="services")
    return [*_route_to_other_namespace(name, 0), grant]


def _grant_for_all_services(_size: int, version: int) -> list[Json]:
    targets = [{"group": "", "kind": "Service"}, build.reference("Secret", f"v{version}")]
    return [build.grant("all", "HTTPRoute", build.NAMESPACE, *targets, namespace="services")]


def _tls_policy(name: str, service: str, ca: Json, version: int = 0) -> Json:
    validation = {"hostname": f"v{version}.example.com", "caCertificateRefs": [ca]}
    return build.policy("BackendTLSPolicy", name, build.reference("Service", service), {"validation": validation})


def _tls_backend(name: str, version: int, ca: Json) -> list[Json]:
    return [_route_to(name, build.backend_ref(name)), *build.backend(name), _tls_policy(name, name, ca, version)]


def _trust_bundle(_size: int, version: int) -> list[Json]:
    return [build.manifest("ClusterTrustBundle", "ca", spec={"trustBundle": build.ca_certificate("ca", version)})]


def _unreferenced(name: str, version: int) -> list[Json]:
    data = {"version": str(version)}
    return [*build.backend(name, version), build.secret(name, data), build.manifest("ConfigMap", name, data=data)]


SHAPES = [
    Shape(
        "routes-of-one-service",
        lambda name, version: [build.web_route(name, version)],
        lambda _size, version: [build.service("web", version), build.endpoint_slice("web", version)],
    ),
    Shape("slices-of-one-service", _slice_of_web, lambda _size, version: [build.web_route("web", version)]),
    Shape(
        "missing-services",
        lambda name, version: [_route_to(name, build.backend_ref(name), version), build.service(f"{name}x", version)],
        problems=each("HTTPRoute EGX-2201"),
    ),
    Shape(
        "backend-objects",
        lambda name, version: [_route_to(name, build.reference("Backend", name)), _backend_object(name, version)],
    ),
    Shape(
        "routes-of-one-backend",
        lambda name, version: [_route_to(name, build.reference("Backend", "web"), version)],
        lambda _size, version: [_backend_object("web", version)],
    ),
    Shape("service-imports", _service_import),
    Shape("grants-of-one-service", _granted_namespace),
    Shape("grants-to-one-namespace", _granted_service),
    Shape("services-of-one-grant", _route_to_other_namespace, _grant_for_all_services),
    Shape("missing-grants", _route_to_other_namespace, problems=each("HTTPRoute EGX-1301")),
    Shape(
        "tls-backends",
        lambda name, version: [
            *_tls_backend(name, version, build.reference("ConfigMap", name)),
            build.ca_config_map(name, version),
        ],
    ),
    Shape(
        "backends-of-one-trust-bundle",
        lambda name, version: _tls_backend(name, version, build.reference("ClusterTrustBundle", "ca")),
        _trust_bundle,
    ),
    Shape(
        "tls-policies-of-one-service",
        lambda name, version: [_tls_policy(name, "web", build.reference("ConfigMap", "ca"), version)],
        lambda _size, version: [build.web_route("web"), build.ca_config_map("ca", version)],
        problems=each("BackendTLSPolicy EGX-2211", but=1),
    ),
    Shape("unreferenced-objects", _unreferenced),
]
