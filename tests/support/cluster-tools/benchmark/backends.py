"""The echo server, and a Service for each route."""

import sys

from .api_server import ApiServer
from .objects import Manifest, echo_server, kubectl, names, submit
from .waiting import until

# With a Service for each route, each has this many endpoints.
ECHO_PODS = 2


def endpoints(*addresses: str) -> list[Manifest]:
    return [{"addresses": [address], "conditions": {"ready": True}} for address in addresses]


def backend(i: int, *addresses: str) -> list[Manifest]:
    """A Service and its EndpointSlice.

    The Service is headless and has no selector, so that kube-proxy and the controller manager ignore both.
    """
    labels = {"kubernetes.io/service-name": f"s{i}", "service.kubernetes.io/headless": ""}
    return [
        {
            "apiVersion": "v1",
            "kind": "Service",
            "metadata": {"name": f"s{i}"},
            "spec": {"clusterIP": "None", "ports": [{"name": "http", "port": 3000}]},
        },
        {
            "apiVersion": "discovery.k8s.io/v1",
            "kind": "EndpointSlice",
            "metadata": {"name": f"s{i}", "labels": labels},
            "addressType": "IPv4",
            "ports": [{"name": "http", "port": 3000, "protocol": "TCP"}],
            "endpoints": endpoints(*addresses),
        },
    ]


def echo_addresses() -> list[str]:
    return kubectl("get", "pods", "-n", "bench", "-l", "app=echo", "-o", "jsonpath={.items[*].status.podIP}").split()


def start_echo_server(pods: int) -> None:
    submit("apply", echo_server(pods))
    if not until(lambda: len(echo_addresses()) == pods, 180, 0.5):
        sys.exit("error: the echo server did not start in 180 s: check `kubectl get pods -n bench`")


def create_services(api: ApiServer, numbers: range) -> None:
    """Creates the Services of these routes that don't exist. Their endpoints are the pods of the echo server."""
    existing = names("services")
    addresses = echo_addresses()
    api.create("bench", [item for i in numbers if f"s{i}" not in existing for item in backend(i, *addresses)])
