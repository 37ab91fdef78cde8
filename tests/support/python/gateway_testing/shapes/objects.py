"""The objects that shapes consist of. A `version` other than 0 gives an edited object."""

import base64
from collections.abc import Sequence

from gateway_testing.data import Json
from gateway_testing.manifests import ENVOY_GATEWAY, GATEWAY_API
from gateway_testing.shapes.certificates import issue

NAMESPACE = "bench"
GATEWAY = "bench"
CLASS = "bench"
BACKEND_PORT = 3000
# A standalone Envoy can bind these without root.
HTTP_PORT = 20080
HTTPS_PORT = 20443
ALL_NAMESPACES: Json = {"namespaces": {"from": "All"}}

KINDS = {
    "v1": "Namespace Service Secret ConfigMap",
    "discovery.k8s.io/v1": "EndpointSlice",
    "certificates.k8s.io/v1beta1": "ClusterTrustBundle",
    "multicluster.x-k8s.io/v1alpha1": "ServiceImport",
    f"{GATEWAY_API}/v1": "GatewayClass Gateway ListenerSet HTTPRoute GRPCRoute TLSRoute TCPRoute UDPRoute "
    "ReferenceGrant BackendTLSPolicy",
    f"{ENVOY_GATEWAY}/v1alpha1": "EnvoyProxy Backend HTTPRouteFilter SecurityPolicy ClientTrafficPolicy "
    "BackendTrafficPolicy EnvoyExtensionPolicy EnvoyPatchPolicy",
}
API_VERSIONS = {kind: api_version for api_version, kinds in KINDS.items() for kind in kinds.split()}
CLUSTER_SCOPED = ("GatewayClass", "Namespace", "ClusterTrustBundle")


def manifest(kind: str, name: str, namespace: str = NAMESPACE, **fields: object) -> Json:
    metadata = {"name": name} if kind in CLUSTER_SCOPED else {"name": name, "namespace": namespace}
    return {"apiVersion": API_VERSIONS[kind], "kind": kind, "metadata": metadata, **fields}


def with_metadata(item: Json, **fields: object) -> Json:
    return item | {"metadata": item["metadata"] | fields}


def namespace_object(name: str, **labels: str) -> Json:
    return with_metadata(manifest("Namespace", name), labels={"kubernetes.io/metadata.name": name, **labels})


def selected_namespaces(label: str, *values: str) -> Json:
    """For `allowedRoutes` and `allowedListeners`."""
    expression = {"key": label, "operator": "In", "values": list(values)}
    return {"namespaces": {"from": "Selector", "selector": {"matchExpressions": [expression]}}}


def reference(kind: str, name: str, **fields: object) -> Json:
    return {"group": API_VERSIONS[kind].rpartition("/")[0], "kind": kind, "name": name, **fields}


def gateway_class(name: str = CLASS, **spec: object) -> Json:
    return manifest("GatewayClass", name, spec={"controllerName": f"{ENVOY_GATEWAY}/gatewayclass-controller", **spec})


def listener(protocol: str, port: int, **fields: object) -> Json:
    return {"name": protocol.lower(), "protocol": protocol, "port": port, **fields}


def https_listener(hostname: str, secret: Json) -> Json:
    return listener("HTTPS", HTTPS_PORT, hostname=hostname, tls={"certificateRefs": [secret]})


def gateway(name: str = GATEWAY, *more_listeners: Json, **fields: object) -> Json:
    """It has an HTTP listener, and admits the Routes and ListenerSets of all namespaces."""
    listeners = [listener("HTTP", HTTP_PORT, allowedRoutes=ALL_NAMESPACES), *more_listeners]
    spec = {"gatewayClassName": CLASS, "allowedListeners": ALL_NAMESPACES, "listeners": listeners}
    return manifest("Gateway", name, spec=spec | fields)


def listener_set(name: str, *listeners: Json, namespace: str = NAMESPACE) -> Json:
    spec = {"parentRef": {"name": GATEWAY, "namespace": NAMESPACE}, "listeners": list(listeners)}
    return manifest("ListenerSet", name, namespace, spec=spec)


def backend_ref(service: str, **fields: object) -> Json:
    return {"name": service, "port": BACKEND_PORT, **fields}


def rule(backend: Json, version: int = 0, **fields: object) -> Json:
    """Its responses have the version in `x-bench`."""
    header = {"set": [{"name": "x-bench", "value": str(version)}]}
    filters = [{"type": "ResponseHeaderModifier", "responseHeaderModifier": header}]
    return {"filters": filters, "backendRefs": [backend], **fields}


def route(name: str, *rules: Json, kind: str = "HTTPRoute", namespace: str = NAMESPACE, **fields: object) -> Json:
    """By default, a Route of the Gateway for `NAME.example.com`."""
    spec = {"parentRefs": [{"name": GATEWAY, "namespace": NAMESPACE}], "rules": list(rules)}
    hostnames = {} if kind in ("TCPRoute", "UDPRoute") else {"hostnames": [f"{name}.example.com"]}
    return manifest(kind, name, namespace, spec=spec | hostnames | fields)


def web_route(name: str, version: int = 0, **fields: object) -> Json:
    """An HTTPRoute to the Service `web`, which each shape has."""
    item = route(name, rule(backend_ref("web"), version))
    return item | {"spec": item["spec"] | fields}


def service(name: str, version: int = 0, namespace: str = NAMESPACE, protocol: str = "TCP") -> Json:
    port = {"name": "http", "port": BACKEND_PORT, "protocol": protocol}
    if version:
        port["appProtocol"] = "kubernetes.io/h2c" if version % 2 else "http"
    return manifest("Service", name, namespace, spec={"clusterIP": "10.96.0.2", "ports": [port]})


def address(number: int) -> str:
    """An address in the range that RFC 2544 reserves for benchmarks. No request is sent to it."""
    return f"198.18.{number // 250 % 256}.{number % 250 + 1}"


def endpoint_slice(name: str, version: int = 0, namespace: str = NAMESPACE, protocol: str = "TCP") -> Json:
    """One endpoint of the Service `name`."""
    ports = [{"name": "http", "port": BACKEND_PORT, "protocol": protocol}]
    endpoints = [{"addresses": [address(version)], "conditions": {"ready": True}}]
    item = manifest("EndpointSlice", name, namespace, addressType="IPv4", ports=ports, endpoints=endpoints)
    return with_metadata(item, labels={"kubernetes.io/service-name": name})


def backend(name: str, version: int = 0, namespace: str = NAMESPACE) -> list[Json]:
    """A Service and its EndpointSlice. Only the slice has versions."""
    return [service(name, 0, namespace), endpoint_slice(name, version, namespace)]


def secret(name: str, data: dict[str, str], namespace: str = NAMESPACE) -> Json:
    encoded = {key: base64.b64encode(value.encode()).decode() for key, value in data.items()}
    return manifest("Secret", name, namespace, data=encoded)


def tls_secret(name: str, hostnames: Sequence[str], version: int = 0, namespace: str = NAMESPACE) -> Json:
    identity = issue(hostnames, version)
    data = {"tls.crt": identity.certificate, "tls.key": identity.key}
    return secret(name, data, namespace) | {"type": "kubernetes.io/tls"}


def ca_certificate(name: str, version: int) -> str:
    return issue([f"{name}.ca.example.com"], version, is_ca=True).certificate


def ca_config_map(name: str, version: int = 0) -> Json:
    return manifest("ConfigMap", name, data={"ca.crt": ca_certificate(name, version)})


def grant(name: str, source_kind: str, source_namespace: str, *targets: Json, namespace: str = NAMESPACE) -> Json:
    source = {"group": API_VERSIONS[source_kind].partition("/")[0], "kind": source_kind, "namespace": source_namespace}
    return manifest("ReferenceGrant", name, namespace, spec={"from": [source], "to": list(targets)})


def policy(kind: str, name: str, target: Json, settings: Json) -> Json:
    return manifest(kind, name, spec={"targetRefs": [target], **settings})


def timeout(version: int) -> Json:
    """The settings of a BackendTrafficPolicy."""
    return {"timeout": {"http": {"requestTimeout": f"{10 + version}s"}}}
