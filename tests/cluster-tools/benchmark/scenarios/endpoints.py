"""Pods of many Services come and go."""

import time

from ..api_server import collection
from ..clients import get, start_steady_client
from ..objects import Manifest, kubectl, route
from ..usage import main_thread_cpu, pids
from ..waiting import settled
from .setup import HTTP_ROUTES, Figures, Setup, milliseconds_until

CHANGES_PER_SECOND = 100
SECONDS = 20
SLICES = collection("discovery.k8s.io/v1", "EndpointSlice", "bench")
SERVICES = collection("v1", "Service", "bench")


def endpoints(*addresses: str) -> list[Manifest]:
    return [{"addresses": [address], "conditions": {"ready": True}} for address in addresses]


def unused_address(number: int) -> str:
    """An address in the range that RFC 2544 reserves for benchmarks. No request is sent to it."""
    return f"198.18.{number // 250 % 256}.{number % 250 + 1}"


def backend(i: int) -> list[Manifest]:
    """A headless Service, so that the benchmark does not measure kube-proxy, and its EndpointSlice."""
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
            "metadata": {"name": f"s{i}", "labels": {"kubernetes.io/service-name": f"s{i}"}},
            "addressType": "IPv4",
            "ports": [{"name": "http", "port": 3000, "protocol": "TCP"}],
            "endpoints": endpoints(unused_address(2 * i), unused_address(2 * i + 1)),
        },
    ]


def endpoint_churn(setup: Setup) -> Figures:
    """One of the two endpoints of a Service is replaced, 100 times a second. Each Service has its own route."""
    numbers = range(setup.routes, 2 * setup.routes)
    # A further route is probed. It returns 503 until the last change gives it the echo server's address.
    probe = 2 * setup.routes
    service, endpoint_slice = backend(probe)
    setup.api.create("bench", [item for i in numbers for item in backend(i)])
    setup.api.create("bench", [service, {**endpoint_slice, "endpoints": []}])
    setup.api.create("bench", [route(i, service=f"s{i}") for i in [*numbers, probe]])
    host = f"r{probe}.example.com"
    milliseconds_until(lambda: get(setup.address, host)[0] >= 500, f"{host} has a route", 0.05)
    settled(pids(setup.process))
    echo = kubectl("get", "pods", "-n", "bench", "-l", "app=echo", "-o", "jsonpath={.items[0].status.podIP}")

    def churn() -> Figures:
        envoys = {pid: main_thread_cpu(pid) for pid in pids("envoy")}
        traffic = start_steady_client(setup.address)
        started, count = time.monotonic(), CHANGES_PER_SECOND * SECONDS
        for n in range(count):
            time.sleep(max(0, started + n / CHANGES_PER_SECOND - time.monotonic()))
            i = numbers[n * 7919 % len(numbers)]
            changed = endpoints(unused_address(2 * i), unused_address(4 * setup.routes + n))
            setup.api.request("PATCH", f"{SLICES}/s{i}", {"endpoints": changed})
        rate = count / (time.monotonic() - started)
        setup.api.request("PATCH", f"{SLICES}/s{probe}", {"endpoints": endpoints(echo)})
        served_ms = milliseconds_until(lambda: get(setup.address, host)[0] == 200, f"{host} has an endpoint")
        tally = traffic.finish()
        return {
            "changes": count,
            "changes_per_s": round(rate),
            "last_served_ms": served_ms,
            "envoy_cpu_s": round(sum(main_thread_cpu(pid) - before for pid, before in envoys.items()), 2),
            "client_not_200": tally.failure_count(),
        }

    figures = setup.cost(churn)
    for prefix in (f"{HTTP_ROUTES}/r", f"{SLICES}/s", f"{SERVICES}/s"):
        setup.api.delete(f"{prefix}{i}" for i in [*numbers, probe])
    settled(pids(setup.process))
    return figures
