"""Creates the Gateway and its routes, and measures what the routes cost."""

import math
import sys
import time
from concurrent.futures import ThreadPoolExecutor, as_completed
from dataclasses import dataclass

from .clients import get
from .fleet import Fleet, find_fleet, gateway_address
from .objects import Manifest, bench_route, kubectl, submit, writes
from .usage import cpu, rss
from .waiting import settled, until

BATCH = 500


@dataclass(frozen=True)
class Load:
    """The cost of growing the Gateway from one size to the next."""

    routes: int
    create_s: float
    last_served_s: float
    cpu_s: float
    writes: float
    rss_mib: float
    settled: bool


def create_namespace(reuse_backends: bool, reuse_routes: bool) -> None:
    if not kubectl("get", "namespace", "bench", "--ignore-not-found", "-o", "name"):
        kubectl("create", "namespace", "bench")
    elif reuse_routes:
        return
    elif not reuse_backends:
        sys.exit("error: namespace bench already exists: run `kubectl delete namespace bench`, or use a new cluster")
    elif kubectl("get", "gateways,httproutes", "-n", "bench", "-o", "name"):
        sys.exit("error: namespace bench is in use: run `kubectl delete gateways,httproutes --all -n bench`")


def serve_first_route(objects: list[Manifest], proxies: int) -> Fleet:
    """Creates the Gateway with one route, and waits until that many proxies serve it."""
    submit("apply", objects)
    address = ""

    def ready() -> bool:
        nonlocal address
        address = gateway_address()
        return bool(address) and get(address, "r0.example.com")[0] == 200

    if not until(ready, 180, 0.5):
        sys.exit("error: HTTPRoute bench/r0 was not served in 180 s: check `kubectl get gateways,pods -A`")
    if not until(lambda: len((fleet := find_fleet(address)).proxies) >= proxies and fleet.serves(0), 180, 0.5):
        sys.exit(f"error: {proxies} proxies were not ready in 180 s: check `kubectl get pods -A`")
    return find_fleet(address)


def batches(numbers: range, parallel: int) -> list[range]:
    size = min(BATCH, math.ceil(len(numbers) / parallel))
    return [numbers[at : at + size] for at in range(0, len(numbers), size)]


def create_routes(numbers: range, parallel: int, own_services: bool) -> int:
    """Returns the number of the route that was created last."""

    def create(batch: range) -> int:
        submit("create", [bench_route(i, own_services) for i in batch])
        return batch[-1]

    pool = ThreadPoolExecutor(parallel)
    try:
        futures = [pool.submit(create, batch) for batch in batches(numbers, parallel)]
        finished = [future.result() for future in as_completed(futures)]
    finally:
        pool.shutdown(cancel_futures=True)
    return finished[-1]


def measure_load(fleet: Fleet, processes: list[int], numbers: range, parallel: int, own_services: bool) -> Load:
    writes_before, cpu_before, started = writes(), cpu(processes), time.monotonic()
    last = create_routes(numbers, parallel, own_services)
    created = time.monotonic()

    def is_served() -> bool:
        cpu(processes)  # Exits if the control plane has crashed.
        return fleet.serves(last)

    if not until(is_served, 900, 0.05):
        sys.exit(f"error: HTTPRoute bench/r{last} was not served in 900 s: check its status and the proxy's log")
    served = time.monotonic()
    is_settled = settled(processes, last)
    return Load(
        routes=len(numbers),
        create_s=created - started,
        last_served_s=served - created,
        cpu_s=cpu(processes) - cpu_before,
        writes=writes() - writes_before,
        rss_mib=rss(processes),
        settled=is_settled,
    )
