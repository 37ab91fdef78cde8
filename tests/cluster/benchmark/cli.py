"""Measure a Gateway API control plane on the test cluster, through a real Envoy. Run inside `cluster exec`.

usage: bench --class GATEWAYCLASS --process NAME [--routes N] [--changes M] [--label TEXT]

Creates namespace `bench` with one Gateway and N HTTPRoutes to one echo Service, then prints one table:
time until the last route is served, CPU and RSS of the control plane (process NAME), and over M single-route
changes the time until the change is served, CPU per change, API writes, and requests that did not get 200
(a steady client on an unrelated route). The same script serves any control plane, so that figures compare.
"""

import argparse
import json
import sys
import time
from collections.abc import Callable

from .objects import change_route, gateway_and_backend, kubectl, route, submit, writes
from .traffic import SteadyClient, get
from .usage import cpu, pids, rss


def until(fn: Callable[[], bool], seconds: float, step: float = 0.005) -> bool:
    end = time.time() + seconds
    while time.time() < end:
        if fn():
            return True
        time.sleep(step)
    return False


def settled(processes: list[int]) -> bool:
    before = cpu(processes)
    time.sleep(3)
    return cpu(processes) - before < 0.06


def serve_first_route(gateway_class: str) -> str:
    """Creates the Gateway with one route and returns its address."""
    kubectl("create", "ns", "bench", check=False)
    submit("apply", [*gateway_and_backend(gateway_class), route(0)])
    address = ""

    def ready() -> bool:
        nonlocal address
        address = kubectl("get", "gateway", "-n", "bench", "bench", "-o", "jsonpath={.status.addresses[0].value}")
        return bool(address) and get(address, "r0.example.com")[0] == 200

    if not until(ready, 180, 0.5):
        sys.exit("the first route never served")
    return address


def measure_load(address: str, processes: list[int], routes: int) -> dict[str, object]:
    idle_rss, cpu_before, writes_before, started = rss(processes), cpu(processes), writes(), time.time()
    for at in range(1, routes, 500):
        submit("create", [route(i) for i in range(at, min(at + 500, routes))])
    created = time.time()
    if not until(lambda: get(address, f"r{routes - 1}.example.com")[0] == 200, 900, 0.05):
        sys.exit("the last route never served")
    served = time.time()
    until(lambda: settled(processes), 600, 0)
    return {
        "create_s": round(created - started, 1),
        "last_served_after_create_s": round(served - created, 2),
        "load_cpu_s": round(cpu(processes) - cpu_before, 2),
        "api_writes_per_route": round((writes() - writes_before) / routes, 2),
        "rss_idle_mib": round(idle_rss, 1),
        "rss_mib": round(rss(processes), 1),
    }


def time_change(address: str, i: int, value: str) -> float:
    """Changes route `i` and returns the seconds until Envoy serves the change."""
    change_route(i, value)
    started = time.time()
    served = until(lambda: get(address, f"r{i}.example.com") == (200, value), 60)
    return time.time() - started if served else float("inf")


def measure_changes(address: str, processes: list[int], routes: int, changes: int) -> dict[str, object]:
    client = SteadyClient(address)
    client.start()
    latencies = []
    cpu_before, writes_before = cpu(processes), writes()
    for n in range(changes):
        latencies.append(time_change(address, 1 + (n * 7919) % (routes - 1), f"v{n + 1}"))
        time.sleep(0.3)
    until(lambda: settled(processes), 120, 0)
    cpu_after, writes_after = cpu(processes), writes()
    client.finish()
    latencies.sort()
    return {
        "rss_after_mib": round(rss(processes), 1),
        "change_to_served_ms": {
            "p50": round(latencies[changes // 2] * 1e3),
            "p90": round(latencies[int(changes * 0.9)] * 1e3),
            "max": round(latencies[-1] * 1e3),
        },
        "cpu_ms_per_change": round((cpu_after - cpu_before) / changes * 1e3, 1),
        "writes_per_change": round((writes_after - writes_before) / changes, 2),
        "client_requests": client.requests,
        "client_not_200": client.failures,
    }


def main() -> None:
    ap = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    ap.add_argument("--class", dest="cls", required=True)
    ap.add_argument("--process", required=True)
    ap.add_argument("--routes", type=int, default=1000)
    ap.add_argument("--changes", type=int, default=30)
    ap.add_argument("--label", default="")
    a = ap.parse_args()
    ps = pids(a.process)
    if not ps:
        sys.exit(f"no process {a.process}")
    address = serve_first_route(a.cls)
    load = measure_load(address, ps, a.routes)
    changes = measure_changes(address, ps, a.routes, a.changes)
    print(json.dumps({"label": a.label or a.process, "routes": a.routes, **load, **changes}, indent=1))
