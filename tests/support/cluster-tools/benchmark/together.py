"""Measures Envoy's CPU for a request in two local clusters at once, so that the machine's speed affects both alike.

Each cluster needs the Gateway that `bench` leaves behind. Prints one JSON object for each round, and then the ratios.
"""

import argparse
import json
import statistics
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path

from . import wrk
from .arguments import positive
from .fleet import Proxy, find_fleet, gateway_address
from .usage import cpu, main_thread_cpu

TOOLS = Path(__file__).resolve().parent.parent
ROUND_SECONDS = 10


@dataclass(frozen=True)
class Target:
    # The prefix that runs a command in the cluster's network.
    inside: list[str]
    proxy: Proxy


def print_first_proxy() -> None:
    print(json.dumps(vars(find_fleet(gateway_address()).proxies[0])))


def find_target(cluster: Path) -> Target:
    inside = ["env", f"GATEWAY_CLUSTER_DIR={cluster.resolve()}", str(TOOLS / "cluster"), "exec"]
    program = f"import {__name__}; {__name__}.{print_first_proxy.__name__}()"
    found = subprocess.run([*inside, sys.executable, "-c", program], cwd=TOOLS, stdout=subprocess.PIPE)
    if found.returncode or (proxy := Proxy(**json.loads(found.stdout))).pod is None:
        sys.exit(f"error: Gateway bench/bench has no ready proxy in the cluster of {cluster}: run `bench` there first")
    return Target(inside, proxy)


def load(target: Target) -> dict[str, float]:
    [envoy] = target.proxy.envoys()
    command = wrk.command(f"{target.proxy.address}:{target.proxy.port}", ROUND_SECONDS)
    before, main_before = cpu([envoy]), main_thread_cpu(envoy)
    summary = wrk.summary(subprocess.check_output([*target.inside, *command], text=True))
    used, main_used = cpu([envoy]) - before, main_thread_cpu(envoy) - main_before
    if not summary.requests:
        sys.exit(f"error: the proxy at {target.proxy.address} did not respond")
    return {
        "per_s": summary.per_s,
        "envoy_cpu_us_per_request": round(used / summary.requests * 1e6, 1),
        "workers_cpu_us_per_request": round((used - main_used) / summary.requests * 1e6, 1),
        "client_not_200": summary.failures,
    }


def main() -> None:
    parser = argparse.ArgumentParser(prog="bench-together", description=__doc__)
    parser.add_argument("clusters", type=Path, nargs=2, metavar="DIR", help="the GATEWAY_CLUSTER_DIR of a cluster")
    parser.add_argument("--rounds", type=positive, default=7, metavar="N", help="after one to warm up [default: 7]")
    arguments = parser.parse_args()
    targets = [find_target(cluster) for cluster in arguments.clusters]
    rounds = []
    with ThreadPoolExecutor(len(targets)) as pool:
        list(pool.map(load, targets))
        for _ in range(arguments.rounds):
            first, second = pool.map(load, targets)
            rounds.append((first, second))
            print(json.dumps({"first": first, "second": second}), flush=True)
    for name in ("per_s", "envoy_cpu_us_per_request", "workers_cpu_us_per_request"):
        ratios = sorted(second[name] / first[name] for first, second in rounds)
        print(f"{name}, second / first: {statistics.median(ratios):.2f} ({ratios[0]:.2f} to {ratios[-1]:.2f})")
