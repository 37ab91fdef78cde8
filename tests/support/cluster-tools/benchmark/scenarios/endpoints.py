"""Pods of many Services come and go."""

import time

from ..api_server import collection
from ..backends import backend, echo_addresses, endpoints
from ..clients import start_steady_client
from ..objects import route
from ..usage import main_thread_cpu, pids
from ..waiting import settled
from .setup import HTTP_ROUTES, Figures, Setup, milliseconds_until

CHANGES_PER_SECOND = 100
SECONDS = 20
SLICES = collection("discovery.k8s.io/v1", "EndpointSlice", "bench")
SERVICES = collection("v1", "Service", "bench")


def unused_address(number: int) -> str:
    """An address in the range that RFC 2544 reserves for benchmarks. No request is sent to it."""
    return f"198.18.{number // 250 % 256}.{number % 250 + 1}"


def endpoint_churn(setup: Setup) -> Figures:
    """One of the two endpoints of a Service is replaced, 100 times a second. Each Service has its own route."""
    numbers = range(setup.routes, 2 * setup.routes)
    # A further route is probed. It returns 503 until the last change gives it the echo server's address.
    probe = 2 * setup.routes
    backends = [backend(i, unused_address(2 * i), unused_address(2 * i + 1)) for i in numbers]
    setup.api.create("bench", [item for objects in [*backends, backend(probe)] for item in objects])
    setup.api.create("bench", [route(i, service=f"s{i}") for i in [*numbers, probe]])
    host = f"r{probe}.example.com"
    proxies = setup.fleet.proxies
    milliseconds_until(lambda: all(proxy.get(probe)[0] >= 500 for proxy in proxies), f"{host} has a route", 0.05)
    settled(pids(setup.process))
    echo = echo_addresses()[0]

    def churn() -> Figures:
        envoys = {pid: main_thread_cpu(pid) for pid in setup.fleet.envoys()}
        traffic = start_steady_client(setup.fleet.address)
        started, count = time.monotonic(), CHANGES_PER_SECOND * SECONDS
        for n in range(count):
            time.sleep(max(0, started + n / CHANGES_PER_SECOND - time.monotonic()))
            i = numbers[n * 7919 % len(numbers)]
            changed = endpoints(unused_address(2 * i), unused_address(4 * setup.routes + n))
            setup.api.request("PATCH", f"{SLICES}/s{i}", {"endpoints": changed})
        rate = count / (time.monotonic() - started)
        setup.api.request("PATCH", f"{SLICES}/s{probe}", {"endpoints": endpoints(echo)})
        served_ms = milliseconds_until(lambda: setup.fleet.serves(probe), f"{host} has an endpoint")
        envoy_cpu = sum(main_thread_cpu(pid) - before for pid, before in envoys.items())
        tally = traffic.finish()
        return {
            "changes": count,
            "changes_per_s": round(rate),
            "last_served_ms": served_ms,
            "envoy_cpu_s": round(setup.fleet.per_proxy(envoy_cpu), 2),
            "client_not_200": tally.failure_count(),
        }

    figures = setup.cost(churn)
    for prefix in (f"{HTTP_ROUTES}/r", f"{SLICES}/s", f"{SERVICES}/s"):
        setup.api.delete(f"{prefix}{i}" for i in [*numbers, probe])
    settled(pids(setup.process))
    return figures
