"""What the control plane's configuration costs Envoy."""

import asyncio
import os
import signal
import statistics
import subprocess
import sys
import time
from dataclasses import dataclass

from gateway_testing.net.connection import Connection, NoResponse
from gateway_testing.net.message import request

from .. import wrk
from ..clients import failures_of_routes
from ..fleet import Proxy
from ..usage import cpu, rss
from .setup import Figures, Setup, milliseconds_until

METRICS_PORT = 19001
SCRAPES = 3
TIMEOUT_SECONDS = 120


def requests(setup: Setup) -> Figures:
    """wrk sends requests to one route on 16 connections, for ten seconds."""
    envoys = setup.fleet.envoys()
    before = cpu(envoys)
    summary = wrk.summary(subprocess.check_output(wrk.command(setup.fleet.address, 10), text=True))
    used, count = cpu(envoys) - before, summary.requests
    return {
        "per_s": summary.per_s,
        "envoy_cpu_us_per_request": round(used / count * 1e6, 1) if envoys and count else None,
        "envoy_rss_mib": round(setup.fleet.per_proxy(rss(envoys)), 1) if envoys else None,
        "client_not_200": summary.failures,
    }


def one_proxy(setup: Setup) -> Proxy:
    proxy = setup.fleet.proxies[0]
    if proxy.pod is None or not proxy.envoys():
        sys.exit("error: this scenario needs an Envoy pod on this machine, behind a Service of type LoadBalancer")
    return proxy


@dataclass(frozen=True)
class Scrape:
    cpu_s: float
    seconds: float
    series: int


def scrape_once(proxy: Proxy) -> Scrape | None:
    """Prints a warning and returns None if the scrape fails."""
    envoys = proxy.envoys()
    before, started = cpu(envoys), time.monotonic()
    connection = Connection(proxy.address, METRICS_PORT, TIMEOUT_SECONDS)
    response = asyncio.run(connection.send_once(request(proxy.address, "/stats/prometheus")))
    seconds, used = time.monotonic() - started, cpu(envoys) - before
    if isinstance(response, NoResponse) or response.status != 200:
        reason = repr(response.error) if isinstance(response, NoResponse) else f"status {response.status}"
        print(f"warning: the scrape of {proxy.address} failed after {seconds:.1f} s: {reason}", file=sys.stderr)
        return None
    return Scrape(used, seconds, sum(1 for line in response.body.splitlines() if line and not line.startswith(b"#")))


def scrape_figures(proxy: Proxy, count: int) -> Figures:
    """The medians of `count` scrapes. They are unknown if one fails."""
    scrapes = [result for _ in range(count) if (result := scrape_once(proxy))]
    if len(scrapes) < count:
        return {"envoy_cpu_s": None, "ms": None, "series": None, "failed": count - len(scrapes)}
    return {
        "envoy_cpu_s": round(statistics.median(result.cpu_s for result in scrapes), 3),
        "ms": round(statistics.median(result.seconds for result in scrapes) * 1e3),
        "series": statistics.median_low(result.series for result in scrapes),
        "failed": 0,
    }


def scrape(setup: Setup) -> Figures:
    """One proxy is scraped as Prometheus does it. Most routes have had no request, and so have few series."""
    return scrape_figures(one_proxy(setup), SCRAPES)


def first_requests(setup: Setup) -> Figures:
    """One proxy gets one request for each route, which creates the route's statistics. Then it is scraped."""
    proxy = one_proxy(setup)
    envoys = proxy.envoys()
    before = cpu(envoys)
    connection = Connection(proxy.address, proxy.port, TIMEOUT_SECONDS)
    failures = asyncio.run(failures_of_routes(connection, range(setup.routes)))
    figures: Figures = {
        "envoy_cpu_ms_per_request": round((cpu(envoys) - before) / setup.routes * 1e3, 2),
        "envoy_rss_mib": round(rss(envoys), 1),
        "client_not_200": failures,
    }
    return figures | {f"scrape_{name}": value for name, value in scrape_figures(proxy, 1).items()}


def startup(setup: Setup) -> Figures:
    """One Envoy is killed. The time runs from its new process until that serves the first and the last route."""
    proxy = one_proxy(setup)
    old = proxy.envoys()
    for pid in old:
        os.kill(pid, signal.SIGKILL)
    milliseconds_until(lambda: bool({*proxy.envoys()} - {*old}), "Envoy restarts", 0.02)
    envoys = proxy.envoys()

    def serves() -> bool:
        return all(proxy.get(route)[0] == 200 for route in (0, setup.routes - 1))

    served_ms = milliseconds_until(serves, "the new Envoy serves", 0.02)
    return {"served_ms": served_ms, "envoy_cpu_s": round(cpu(envoys), 2), "envoy_rss_mib": round(rss(envoys), 1)}
