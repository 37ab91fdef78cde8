"""How soon Envoy uses a new endpoint, and whether requests fail while backends or proxies are replaced."""

import asyncio
import contextlib
import json
import statistics
import time
from collections.abc import Callable, Iterator

from gateway_testing.net.connection import Connection, NoResponse
from gateway_testing.net.message import request

from ..api_server import collection
from ..backends import backend, endpoints
from ..clients import PROBE_TIMEOUT_SECONDS, start_steady_client
from ..fleet import Proxy, find_fleet
from ..objects import echo_server, gateway_objects, kubectl, names, route, submit
from ..usage import pids
from ..waiting import settled
from .setup import Figures, Setup, milliseconds_until

# The numbers of two further routes. One leads to the Service of the Deployment, and one to a single pod of it.
ROLLING_ROUTE = 1_000_001
MOVING_ROUTE = 1_000_002
DEPLOYMENT = "rolling"
PODS = 2
ENDPOINT_CHANGES = 9
ROLLOUTS = 3
# Long enough that a control plane doesn't take the changes for a burst.
PAUSE_SECONDS = 2
MOVING_SLICE = collection("discovery.k8s.io/v1", "EndpointSlice", "bench") + f"/s{MOVING_ROUTE}"
ENVOY_PROXY = "/apis/gateway.envoyproxy.io/v1alpha1/namespaces/bench/envoyproxies/bench"


def pod_addresses() -> dict[str, str]:
    """The addresses of the Deployment's pods by name, including those that are terminating."""
    pods = json.loads(kubectl("get", "pods", "-n", "bench", "-l", f"app={DEPLOYMENT}", "-o", "json"))["items"]
    return {pod["metadata"]["name"]: pod["status"].get("podIP", "") for pod in pods}


def wait_for_rollout() -> None:
    kubectl("rollout", "status", f"deployment/{DEPLOYMENT}", "-n", "bench", "--timeout=10m")
    milliseconds_until(lambda: len(pod_addresses()) == PODS, "the old pods are gone", 0.5)


@contextlib.contextmanager
def rolling_backend(setup: Setup) -> Iterator[None]:
    """Creates the Deployment, whose pods serve for one more second after their deletion, and both routes."""
    probe = {"httpGet": {"path": "/health", "port": 3000}, "periodSeconds": 1, "timeoutSeconds": 5}
    server = echo_server(PODS, DEPLOYMENT, readinessProbe=probe, lifecycle={"preStop": {"sleep": {"seconds": 1}}})
    submit("create", server)
    wait_for_rollout()
    moving = backend(MOVING_ROUTE, *list(pod_addresses().values())[:1])
    routes = [route(ROLLING_ROUTE, service=DEPLOYMENT), route(MOVING_ROUTE, service=f"s{MOVING_ROUTE}")]
    setup.api.create("bench", [*moving, *routes])
    for number in (ROLLING_ROUTE, MOVING_ROUTE):
        wait_for_route(setup, number)
    settled(pids(setup.process))
    yield
    kubectl("delete", "-n", "bench", f"endpointslice/s{MOVING_ROUTE}", f"service/s{MOVING_ROUTE}")
    submit("delete", [*routes, *server])
    milliseconds_until(lambda: not pod_addresses(), "the pods are gone", 0.5)
    settled(pids(setup.process))


def wait_for_route(setup: Setup, number: int) -> None:
    milliseconds_until(lambda: setup.fleet.serves(number), f"route r{number} is served", 0.2)


def responding_pod(proxy: Proxy) -> str | None:
    connection = Connection(proxy.address, proxy.port, PROBE_TIMEOUT_SECONDS)
    response = asyncio.run(connection.send_once(request(f"r{MOVING_ROUTE}.example.com")))
    if isinstance(response, NoResponse) or response.status != 200:
        return None
    return str(json.loads(response.body)["pod"])


def move_endpoint(setup: Setup, pod: str, address: str) -> int:
    """The milliseconds from the write of the EndpointSlice until each proxy uses that pod."""

    def is_used() -> bool:
        return all(responding_pod(proxy) == pod for proxy in setup.fleet.proxies)

    setup.api.request("PATCH", MOVING_SLICE, {"endpoints": endpoints(address)})
    return milliseconds_until(is_used, f"the proxies use the pod {pod}")


def time_endpoints(setup: Setup, before_each: Callable[[], None] = lambda: None) -> Figures:
    """Moves the only endpoint of a route from one pod to the other, several times."""
    pods = list(pod_addresses().items())
    move_endpoint(setup, *pods[-1])
    delays = []
    for number in range(ENDPOINT_CHANGES):
        time.sleep(PAUSE_SECONDS)
        before_each()
        delays.append(move_endpoint(setup, *pods[number % PODS]))
    return {"median_ms": statistics.median(delays), "max_ms": max(delays)}


def count_failures(setup: Setup, number: int, roll_out: Callable[[], None]) -> Figures:
    """Sends requests to the route `number` during several rollouts."""
    traffic = start_steady_client(setup.fleet.address, number)
    started = time.monotonic()
    for _ in range(ROLLOUTS):
        roll_out()
    seconds = (time.monotonic() - started) / ROLLOUTS
    # A proxy that is late still sends requests to the last old pod.
    time.sleep(PAUSE_SECONDS)
    tally = traffic.finish()
    return {"seconds": round(seconds, 1), "requests": tally.request_count(), "client_not_200": tally.failure_count()}


def restart_backend() -> None:
    kubectl("rollout", "restart", f"deployment/{DEPLOYMENT}", "-n", "bench")
    wait_for_rollout()


def endpoint_delay(setup: Setup) -> Figures:
    with rolling_backend(setup):
        return time_endpoints(setup)


def backend_rollout(setup: Setup) -> Figures:
    with rolling_backend(setup):
        return count_failures(setup, ROLLING_ROUTE, restart_backend)


def proxy_rollout(setup: Setup) -> Figures:
    """An annotation in the EnvoyProxy replaces the pods. A rollout ends when the old Envoys have exited."""
    count = len(setup.fleet.proxies)
    if "bench" not in names("envoyproxies"):
        submit("apply", gateway_objects(setup.gateway_class, count, None))

    def roll_out() -> None:
        old = find_fleet(setup.fleet.address)
        deployment = {"envoyDeployment": {"pod": {"annotations": {"bench/rollout": str(time.time())}}}}
        setup.api.request("PATCH", ENVOY_PROXY, {"spec": {"provider": {"kubernetes": deployment}}})

        def is_replaced() -> bool:
            if old.envoys():
                return False
            return len([proxy for proxy in find_fleet(setup.fleet.address).proxies if proxy.pod]) == count

        milliseconds_until(is_replaced, "the proxies are replaced", 1)

    return count_failures(setup, 0, roll_out)
