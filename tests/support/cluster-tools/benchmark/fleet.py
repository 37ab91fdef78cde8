"""The proxies of the benchmark's Gateway: where they listen, and their processes."""

import json
from dataclasses import dataclass

from .clients import PORT, get
from .objects import kubectl
from .usage import pids, pod_processes


@dataclass(frozen=True)
class Proxy:
    address: str
    port: int
    # The UID of its pod, if it is known.
    pod: str | None

    def get(self, route: int) -> tuple[int, str | None]:
        return get(self.address, f"r{route}.example.com", self.port)

    def envoys(self) -> list[int]:
        """Its Envoy process, if that runs on this machine. Without a pod, every Envoy process."""
        return pids("envoy") if self.pod is None else pod_processes(self.pod, "envoy")


@dataclass(frozen=True)
class Fleet:
    # The address of the Gateway.
    address: str
    proxies: list[Proxy]

    def envoys(self) -> list[int]:
        return [pid for proxy in self.proxies for pid in proxy.envoys()]

    def sidecars(self) -> list[int]:
        """The other processes in the proxies' pods, such as the shutdown manager."""
        pods = [proxy.pod for proxy in self.proxies if proxy.pod]
        others = {pid for pod in pods for pid in pod_processes(pod)} - set(self.envoys())
        return sorted(others - {pid for pod in pods for pid in pod_processes(pod, "pause")})

    def per_proxy(self, total: float) -> float:
        return total / len(self.proxies)

    def serves(self, route: int, status: int = 200, value: str | None = None) -> bool:
        """Whether every proxy responds with that status, and with that x-bench header if one is given."""
        responses = (proxy.get(route) for proxy in self.proxies)
        return all(got == status and value in (None, header) for got, header in responses)


def gateway_address() -> str:
    return kubectl("get", "gateway", "-n", "bench", "bench", "-o", "jsonpath={.status.addresses[0].value}")


def find_fleet(address: str, listener_port: int = PORT) -> Fleet:
    """The ready pods behind the load balancer with that address. Without one, the address counts as one proxy."""
    services = json.loads(kubectl("get", "services", "-A", "--field-selector=spec.type=LoadBalancer", "-o", "json"))
    for service in services["items"]:
        if address not in [ingress.get("ip") for ingress in service["status"]["loadBalancer"].get("ingress", [])]:
            continue
        namespace, name = service["metadata"]["namespace"], service["metadata"]["name"]
        port_names = [port.get("name", "") for port in service["spec"]["ports"] if port["port"] == listener_port]
        selector = f"kubernetes.io/service-name={name}"
        slices = json.loads(kubectl("get", "endpointslices", "-n", namespace, "-l", selector, "-o", "json"))
        by_pod = {
            endpoint["targetRef"]["uid"]: (endpoint["addresses"][0], port["port"])
            for endpoint_slice in slices["items"]
            for port in endpoint_slice["ports"] or []
            for endpoint in endpoint_slice["endpoints"] or []
            if port.get("name", "") in port_names and endpoint["conditions"].get("ready") and "targetRef" in endpoint
        }
        if by_pod:
            return Fleet(address, [Proxy(ip, port, pod) for pod, (ip, port) in by_pod.items()])
    return Fleet(address, [Proxy(address, listener_port, None)])
