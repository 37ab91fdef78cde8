"""An installation in use: HTTPS, a policy on every tenth route, and traffic on all routes."""

import contextlib
import itertools
import statistics
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from traffic.connection import Connection, NoResponse
from traffic.generator import Traffic

from ..fleet import Proxy
from ..usage import cpu, pids, rss, working_set
from .secured import connect, secured_routes
from .setup import Figures, Setup

REQUESTS_PER_SECOND = 500
CONNECTIONS_PER_PROXY = 8
QUERIES = 3


def failure_of_request(connection: Connection, route: int) -> str | None:
    response = connection.get("/", {"Host": f"r{route}.example.com"})
    if isinstance(response, NoResponse):
        return "no response"
    return None if response.status == 200 else f"status {response.status}"


def warm_up(proxy: Proxy, routes: range) -> None:
    """A route's first request creates its statistics. The scenario `first_requests` measures that."""
    with contextlib.closing(connect(proxy)) as connection:
        for route in routes:
            failure_of_request(connection, route)


def start_client(traffic: Traffic[str], proxy: Proxy, routes: range, interval_s: float) -> None:
    connection = connect(proxy)
    schedule = zip(itertools.count(time.monotonic(), interval_s), itertools.cycle(routes))

    def send() -> str | None:
        due, route = next(schedule)
        time.sleep(max(0, due - time.monotonic()))
        return failure_of_request(connection, route)

    traffic.start_client(proxy.address, send)


def time_status(plugin: Path, processes: list[int]) -> Figures:
    seconds, codes, before = [], [], cpu(processes)
    for _ in range(QUERIES):
        started = time.monotonic()
        result = subprocess.run([plugin, "status", "-A"], stdout=subprocess.PIPE, text=True)
        seconds.append(time.monotonic() - started)
        codes.append(result.returncode)
        if result.returncode:
            print(f"warning: `status -A` exited with {result.returncode}:\n{result.stdout[:1000]}", file=sys.stderr)
    return {
        "status_ms": round(statistics.median(seconds) * 1e3),
        "status_cpu_s": round((cpu(processes) - before) / QUERIES, 2),
        "status_exit_code": max(codes),
        "status_rss_mib": round(rss(processes), 1),
    }


def in_use(setup: Setup) -> Figures:
    """Each proxy gets requests for all routes in turn, at a fixed rate."""
    with secured_routes(setup) as fleet:
        count = min(CONNECTIONS_PER_PROXY, setup.routes)
        clients = [(proxy, range(first, setup.routes, count)) for proxy in fleet.proxies for first in range(count)]
        print("sending each route its first request", file=sys.stderr)
        with ThreadPoolExecutor(len(clients)) as pool:
            list(pool.map(lambda client: warm_up(*client), clients))

        print(f"sending requests for {setup.traffic_seconds} s", file=sys.stderr)
        processes, envoys = pids(setup.process), fleet.envoys()
        before, envoys_before, started = cpu(processes), cpu(envoys), time.monotonic()
        traffic: Traffic[str] = Traffic(pause_seconds=0)
        for proxy, routes in clients:
            start_client(traffic, proxy, routes, len(clients) / REQUESTS_PER_SECOND)
        time.sleep(setup.traffic_seconds)
        tally, seconds = traffic.take_tally(wait_seconds=0), time.monotonic() - started
        figures: Figures = {
            "per_s": round(tally.request_count() / seconds),
            "client_not_200": tally.failure_count(),
            "cpu_percent": round((cpu(processes) - before) / seconds * 100, 1),
            "rss_mib": round(rss(processes), 1),
            "working_set_mib": working_set(processes),
            "envoy_cpu_percent": round(fleet.per_proxy(cpu(envoys) - envoys_before) / seconds * 100, 1),
            "envoy_rss_mib": round(fleet.per_proxy(rss(envoys)), 1),
        }
        if setup.plugin:
            figures |= time_status(setup.plugin, processes)
        traffic.finish()
        print(f"removing the policies, after measuring {figures}", file=sys.stderr)
    return figures
