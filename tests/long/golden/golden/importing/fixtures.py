"""The Services, EndpointSlices and Namespaces that Envoy Gateway's tests add to every case."""

import hashlib
from dataclasses import dataclass

from ..documents import Object
from .configuration import CONTROLLER_NAMESPACE, Settings

CLASS_NAME = "envoy-gateway-class"
OWNER = "gateway.envoyproxy.io/owning-"
MAX_NAME_LENGTH = 48


@dataclass(frozen=True)
class Port:
    name: str
    number: int
    protocol: str = "TCP"
    app_protocol: str = ""


HTTP = Port("http", 8080)


def fixtures(case_name: str, settings: Settings, gateways: list[Object], *, merged: bool) -> list[Object]:
    objects = backends(3 if settings.extension_server else 4, zoned="enable-zone-discovery" in case_name)
    if not settings.extension_server:
        ports = [Port("grpc", 4317, app_protocol="grpc"), Port("zipkin", 9411)]
        collector = service("monitoring", "otel-collector", "3.3.3.3", ports)
        objects += [collector, endpoint_slice("otel-collector-endpointslice", collector, "8.7.6.5")]
    if merged:
        objects += proxy_service_of_class()
    else:
        for gateway in gateways:
            objects += proxy_service_of_gateway(gateway, settings)
    if not settings.extension_server:
        for name in ("envoy-gateway", "default"):
            objects.append({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name}})
    return objects


def backends(count: int, *, zoned: bool) -> list[Object]:
    objects = []
    ports = [HTTP, Port("https", 8443), Port("tcp", 8163), Port("udp", 8162, "UDP")]
    for number in range(1, count + 1):
        backend = service("default", f"service-{number}", "1.1.1.1", ports)
        zone = ""
        if zoned:
            backend["spec"]["trafficDistribution"] = "PreferClose"
            zone = "antarctica-east1" + chr(ord("a") + number)
        objects += [backend, endpoint_slice(f"endpointslice-{number}", backend, "7.7.7.7", zone)]
    mirror = service("default", "mirror-service", "2.2.2.2", [HTTP])
    return [*objects, mirror, endpoint_slice("mirror-service-endpointslice", mirror, "7.6.5.4")]


def proxy_service_of_class() -> list[Object]:
    name = fleet_name(CLASS_NAME)
    proxies = service(CONTROLLER_NAMESPACE, name, "6.7.8.9", [HTTP])
    proxies["metadata"]["labels"] = {OWNER + "gatewayclass": CLASS_NAME}
    return [proxies, endpoint_slice(name, proxies, "7.6.5.4", "zone1")]


def proxy_service_of_gateway(gateway: Object, settings: Settings) -> list[Object]:
    namespace = gateway["metadata"].get("namespace", "default")
    name = gateway["metadata"]["name"]
    labels = {OWNER + "gateway-name": name, OWNER + "gateway-namespace": namespace}
    if not settings.gateway_namespace_mode:
        name = fleet_name(f"{namespace}/{name}")
        namespace = CONTROLLER_NAMESPACE
    proxies = service(namespace, name, "6.7.8.9", [HTTP])
    proxies["metadata"]["labels"] = labels
    endpoints = endpoint_slice(name, proxies, "7.6.5.4", "zone1")
    endpoints["metadata"]["labels"].update(labels)
    return [proxies, endpoints]


def fleet_name(owner: str) -> str:
    name = owner.replace("/", "-")
    if len(name) > MAX_NAME_LENGTH:
        name = name[:MAX_NAME_LENGTH].removesuffix("-")
    return f"envoy-{name}-{hashlib.sha256(owner.encode()).hexdigest()[:8]}"


def service(namespace: str, name: str, cluster_ip: str, ports: list[Port]) -> Object:
    written = []
    for port in ports:
        fields = {"name": port.name, "port": port.number, "targetPort": port.number, "protocol": port.protocol}
        if port.app_protocol:
            fields["appProtocol"] = port.app_protocol
        written.append(fields)
    return {
        "apiVersion": "v1",
        "kind": "Service",
        "metadata": {"name": name, "namespace": namespace},
        "spec": {"clusterIP": cluster_ip, "ports": written},
    }


def endpoint_slice(name: str, owner: Object, address: str, zone: str = "") -> Object:
    """One ready endpoint for all ports of the Service `owner`."""
    endpoint: Object = {"addresses": [address], "conditions": {"ready": True}}
    if zone:
        endpoint["zone"] = zone
    labels = {"kubernetes.io/service-name": owner["metadata"]["name"]}
    return {
        "apiVersion": "discovery.k8s.io/v1",
        "kind": "EndpointSlice",
        "metadata": {"name": name, "namespace": owner["metadata"]["namespace"], "labels": labels},
        "addressType": "IPv4",
        "ports": [{key: port[key] for key in ("name", "port", "protocol")} for port in owner["spec"]["ports"]],
        "endpoints": [endpoint],
    }
