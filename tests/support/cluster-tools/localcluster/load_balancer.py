"""Gives every Service of type LoadBalancer an address, as a cloud provider's controller does."""

import http.client
import json
import ssl
import time
from collections.abc import Mapping
from typing import Any

from .settings import IPV4, IPV6, KUBECONFIG, NODE, PKI

LOAD_BALANCERS = "/api/v1/services?fieldSelector=spec.type%3DLoadBalancer"


class ApiServer:
    """One connection to the API server, as the admin user."""

    def __init__(self) -> None:
        token = json.loads(KUBECONFIG.read_text())["users"][0]["user"]["token"]
        self.headers = {"Authorization": f"Bearer {token}", "Content-Type": "application/merge-patch+json"}
        trust = ssl.create_default_context(cafile=PKI / "ca.crt")
        self.connection = http.client.HTTPSConnection(NODE, 6443, context=trust, timeout=10)

    def request(self, method: str, path: str, body: Mapping[str, object] | None = None) -> dict[str, Any]:
        self.connection.request(method, path, json.dumps(body) if body else None, self.headers)
        response = self.connection.getresponse()
        content = response.read()
        if response.status != 200:
            raise OSError(f"{method} {path}: {response.status}")
        decoded: dict[str, Any] = json.loads(content)
        return decoded


def assign_addresses() -> None:
    """Polls instead of watching: on a new cluster, the API server can delay the first event until the second."""
    server = ApiServer()
    while True:
        try:
            # This list comes from the API server's cache. One from etcd is slow with thousands of Services.
            if any(map(needs_address, server.request("GET", f"{LOAD_BALANCERS}&resourceVersion=0")["items"])):
                give_addresses(server)
        except (OSError, http.client.HTTPException) as problem:  # the API server is down, or the Service changed
            print(problem, flush=True)
            server.connection.close()
        time.sleep(0.25)


def addresses_of(service: Mapping[str, Any]) -> list[str]:
    return [ingress.get("ip") for ingress in service["status"].get("loadBalancer", {}).get("ingress", [])]


def needs_address(service: Mapping[str, Any]) -> bool:
    has, asked = addresses_of(service), service["spec"].get("loadBalancerIP")
    if asked:
        return has[:1] != [asked] and bool(asked.startswith((IPV4.pool, IPV6.pool)))
    return not has


def give_addresses(server: ApiServer) -> None:
    balanced = server.request("GET", LOAD_BALANCERS)["items"]
    used = {address for service in balanced for address in addresses_of(service)}
    for service in filter(needs_address, balanced):
        meta, asked = service["metadata"], service["spec"].get("loadBalancerIP")
        pools = [(IPV6 if family == "IPv6" else IPV4).pool for family in service["spec"]["ipFamilies"]]
        free = [next(f"{pool}{n}" for n in range(1, 255) if f"{pool}{n}" not in used) for pool in pools]
        addresses = [asked] if asked else free
        used.update(addresses)
        server.request(
            "PATCH",
            f"/api/v1/namespaces/{meta['namespace']}/services/{meta['name']}/status",
            {"status": {"loadBalancer": {"ingress": [{"ip": address, "ipMode": "VIP"} for address in addresses]}}},
        )
        print(meta["namespace"], meta["name"], *addresses, flush=True)
