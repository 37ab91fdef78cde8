"""ListenerSets of one Gateway, with their certificates and ClientTrafficPolicies."""

from gateway_testing.data import Json
from gateway_testing.shapes import objects as build
from gateway_testing.shapes.model import Shape, each, item_index, item_name

NAMES_PER_TENANT = 16
FIRST_PORT = 21_000


def tenant_hostname(name: str, number: int) -> str:
    return f"r{number}.{name}.example.com"


def tenant_secret(name: str, version: int) -> Json:
    hostnames = [tenant_hostname(name, number) for number in range(NAMES_PER_TENANT)]
    return build.tls_secret(name, hostnames, version, name)


def tenant(name: str, version: int, routes: int = 1) -> list[Json]:
    """A namespace with a Service, a certificate, a ListenerSet with a wildcard listener, and Routes."""
    listener = build.https_listener(f"*.{name}.example.com", {"name": name})
    objects = [
        build.namespace_object(name),
        *build.backend(name, version, name),
        tenant_secret(name, version),
        build.listener_set(name, listener, namespace=name),
    ]
    parents = [build.reference("ListenerSet", name)]
    for number in range(routes):
        rule = build.rule(build.backend_ref(name), version)
        hostnames = [tenant_hostname(name, number)]
        objects.append(build.route(f"r{number}", rule, namespace=name, parentRefs=parents, hostnames=hostnames))
    return objects


def _set_with_route(name: str, listener: Json, version: int = 0) -> list[Json]:
    route = build.web_route(name, version, parentRefs=[build.reference("ListenerSet", name)])
    return [build.listener_set(name, listener), route]


def _http_set(name: str, version: int) -> list[Json]:
    """An edit admits the Routes of another namespace."""
    allowed = build.selected_namespaces("kubernetes.io/metadata.name", build.NAMESPACE, f"v{version}")
    return _set_with_route(
        name, build.listener("HTTP", build.HTTP_PORT, hostname=f"{name}.example.com", allowedRoutes=allowed)
    )


def _https_set(name: str, secret: str, version: int = 0) -> list[Json]:
    return _set_with_route(name, build.https_listener(f"{name}.example.com", {"name": secret}), version)


def _own_secret(name: str, secret: str, version: int = 0) -> Json:
    return build.tls_secret(secret, [f"{name}.example.com"], version)


def _own_port(name: str, version: int, protocol: str) -> list[Json]:
    rule = {"backendRefs": [build.backend_ref(name, weight=1 + version)]}
    return [
        build.listener_set(name, build.listener(protocol, FIRST_PORT + item_index(name))),
        build.route(name, rule, kind=f"{protocol}Route", parentRefs=[build.reference("ListenerSet", name)]),
        build.service(name, protocol=protocol),
        build.endpoint_slice(name, version, protocol=protocol),
    ]


def _client_validation(name: str, version: int, target: Json) -> list[Json]:
    settings = {
        "tls": {"clientValidation": {"caCertificateRefs": [build.reference("ConfigMap", name)]}},
        "timeout": {"http": {"idleTimeout": f"{60 + version}s"}},
    }
    return [build.policy("ClientTrafficPolicy", name, target, settings), build.ca_config_map(name, version)]


def _own_client_ca(name: str, version: int) -> list[Json]:
    validation = _client_validation(name, version, build.reference("ListenerSet", name))
    return [*_https_set(name, name), _own_secret(name, name), *validation]


def _granted_certificate(name: str, version: int) -> list[Json]:
    listener = build.https_listener(f"{name}.example.com", {"name": name, "namespace": "certificates"})
    targets = [build.reference("Secret", name), build.reference("Secret", f"{name}-v{version}")]
    return [
        *_set_with_route(name, listener),
        build.tls_secret(name, [f"{name}.example.com"], version, "certificates"),
        build.grant(name, "ListenerSet", build.NAMESPACE, *targets, namespace="certificates"),
    ]


def _issued_certificate(name: str, version: int) -> list[Json]:
    """The files lack the Secret, which cert-manager will create."""
    certificate = {
        "apiVersion": "cert-manager.io/v1",
        "kind": "Certificate",
        "metadata": {"name": name, "namespace": build.NAMESPACE},
        "spec": {"secretName": name, "dnsNames": [f"{name}.example.com"], "issuerRef": {"name": "ca"}},
    }
    return [*_https_set(name, name, version), certificate]


def _selected_set(name: str, version: int) -> list[Json]:
    listener = build.listener("HTTP", build.HTTP_PORT, hostname=f"{name}.example.com")
    namespace = build.namespace_object(name, served="yes", tier=str(version))
    return [namespace, build.listener_set(name, listener, namespace=name)]


def _gateway_that_selects_sets(_size: int, version: int) -> list[Json]:
    return [build.gateway(allowedListeners=build.selected_namespaces("served", "yes", f"v{version}"))]


def _redirecting_set(name: str, version: int) -> list[Json]:
    """Its hostname redirects from the Gateway's HTTP listener to its own."""
    redirect = {"scheme": "https", "port": build.HTTPS_PORT, "statusCode": 301 + version % 2}
    rule = {"filters": [{"type": "RequestRedirect", "requestRedirect": redirect}]}
    route = build.route(f"{name}-http", rule, hostnames=[f"{name}.example.com"])
    return [*_https_set(name, name), _own_secret(name, name), route]


def _certificate_of_all_names(size: int, version: int) -> list[Json]:
    hostnames = [f"{item_name(index)}.example.com" for index in range(size)]
    listener = build.https_listener("*.example.com", {"name": "all"})
    return [build.gateway(build.GATEWAY, listener), build.tls_secret("all", hostnames, version)]


def _client_policy_of_gateway(_size: int, version: int) -> list[Json]:
    settings = {"timeout": {"http": {"idleTimeout": f"{60 + version}s"}}}
    return [build.policy("ClientTrafficPolicy", "all", build.reference("Gateway", build.GATEWAY), settings)]


SHAPES = [
    Shape("tenants", tenant),
    Shape("http-listener-sets", _http_set, _client_policy_of_gateway),
    Shape(
        "listeners-of-one-certificate",
        lambda name, version: _https_set(name, "wildcard", version),
        lambda _size, version: [build.tls_secret("wildcard", ["*.example.com"], version)],
    ),
    Shape(
        "missing-certificates",
        lambda name, version: [*_https_set(name, name), _own_secret(name, f"{name}x", version)],
        problems=each("ListenerSet EGX-2101", "HTTPRoute EGX-2101"),
    ),
    Shape("issued-certificates", _issued_certificate),
    Shape(
        "conflicting-listeners",
        lambda name, _version: [
            build.listener_set(name, build.listener("HTTP", build.HTTP_PORT, hostname="shop.example.com"))
        ],
        problems=each("ListenerSet EGX-1206", but=1),
    ),
    Shape("client-certificates", _own_client_ca),
    Shape(
        "listeners-of-one-client-ca",
        lambda name, version: [*_https_set(name, name), _own_secret(name, name, version)],
        lambda _size, version: _client_validation("all", version, build.reference("Gateway", build.GATEWAY)),
        # The Gateway's own listener has no TLS.
        problems=lambda _size: {"ClientTrafficPolicy EGX-2239": 1},
    ),
    Shape("granted-certificates", _granted_certificate),
    Shape(
        "names-of-one-certificate", lambda name, version: [build.web_route(name, version)], _certificate_of_all_names
    ),
    Shape("selected-listener-sets", _selected_set, _gateway_that_selects_sets),
    Shape("https-redirects", _redirecting_set),
    Shape("tcp-ports", lambda name, version: _own_port(name, version, "TCP")),
    Shape("udp-ports", lambda name, version: _own_port(name, version, "UDP")),
]
