"""Tenants on one HTTPS port, each with a namespace, a ListenerSet, a certificate, a Service and routes."""

import asyncio
import base64
import functools
import itertools
import socket
import ssl
import statistics
import sys
import threading
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor

from gateway_testing.data import Json
from gateway_testing.net.message import Message, request
from gateway_testing.shapes.listeners import tenant, tenant_hostname, tenant_secret
from gateway_testing.shapes.model import item_name
from gateway_testing.shapes.objects import ALL_NAMESPACES, HTTPS_PORT

from ..api_server import CONCURRENCY, collection
from ..backends import echo_addresses, endpoints
from ..fleet import Proxy, find_fleet
from ..usage import cpu, peak_rss, pids, rss
from ..waiting import settled
from .in_use import time_status
from .rollouts import ROLLING_ROUTE, count_failures, restart_backend, rolling_backend, time_endpoints
from .secured import TIMEOUT_SECONDS, connect, trusting_context
from .setup import GATEWAY_API, Figures, Setup, milliseconds_until

CHANGES = 3
POLL_SECONDS = 0.05
# An endpoint changes this long after a renewal, when the control plane has started on that.
HEAD_START_SECONDS = 0.05
RENEWAL_INTERVAL_SECONDS = 2


class Tenants:
    """Creates and changes tenants, which have numbers, and checks what the proxies serve for them."""

    def __init__(self, setup: Setup) -> None:
        self.setup = setup
        self.echo = echo_addresses()
        self.proxies: list[Proxy] = []
        self.renewals = itertools.count(1)

    def objects(self, number: int) -> list[Json]:
        """Its Service is headless, so that kube-proxy ignores it, and leads to the echo server."""
        objects = tenant(item_name(number), 0, self.setup.tenant_routes)
        for item in objects:
            if item["kind"] == "Service":
                item["spec"]["clusterIP"] = "None"
            if item["kind"] == "EndpointSlice":
                item["metadata"]["labels"]["service.kubernetes.io/headless"] = ""
                item["endpoints"] = endpoints(*self.echo)
        return objects

    def create(self, number: int) -> None:
        for item in self.objects(number):
            self.setup.api.request("POST", collection(item["apiVersion"], item["kind"], item_name(number)), item)

    def create_first(self) -> None:
        """Opens the Gateway to ListenerSets, and finds the HTTPS port of each proxy."""
        gateway = collection(GATEWAY_API, "Gateway", "bench") + "/bench"
        self.setup.api.request("PATCH", gateway, {"spec": {"allowedListeners": ALL_NAMESPACES}})
        self.create(0)

        def is_served() -> bool:
            self.proxies = find_fleet(self.setup.fleet.address, HTTPS_PORT).proxies
            pods = {proxy.pod for proxy in self.proxies}
            return pods == {proxy.pod for proxy in self.setup.fleet.proxies} and all(self.responses(0))

        milliseconds_until(is_served, "the first tenant is served", 1)

    def create_others(self) -> Figures:
        started = time.monotonic()
        with ThreadPoolExecutor(CONCURRENCY) as pool:
            list(pool.map(self.create, range(1, self.setup.tenants)))
        seconds = round(time.monotonic() - started, 1)
        last = self.setup.tenants - 1
        served_ms = milliseconds_until(lambda: all(self.responses(last)), "the last tenant is served", 0.5)
        return {"s": seconds, "served_ms": served_ms}

    def responses(self, number: int) -> list[bool]:
        """For each proxy, whether it serves the tenant's last route."""
        host = tenant_hostname(item_name(number), self.setup.tenant_routes - 1)
        replies = [asyncio.run(connect(proxy, host).send_once(request(host))) for proxy in self.proxies]
        return [isinstance(reply, Message) and reply.status == 200 for reply in replies]

    def add(self, number: int) -> Figures:
        self.create(number)
        return {"served_ms": milliseconds_until(lambda: all(self.responses(number)), "it is served", POLL_SECONDS)}

    def remove(self, number: int) -> Figures:
        """Deletes all but its namespace, which would keep Kubernetes busy."""
        for item in reversed(self.objects(number)[1:]):
            path = collection(item["apiVersion"], item["kind"], item_name(number))
            self.setup.api.request("DELETE", f"{path}/{item['metadata']['name']}")
        return {"served_ms": milliseconds_until(lambda: not any(self.responses(number)), "it is gone", POLL_SECONDS)}

    def start_renewal(self, number: int) -> bytes:
        """Returns the new certificate."""
        name = item_name(number)
        data = tenant_secret(name, next(self.renewals))["data"]
        self.setup.api.request("PATCH", f"{collection('v1', 'Secret', name)}/{name}", {"data": data})
        return ssl.PEM_cert_to_DER_cert(base64.b64decode(data["tls.crt"]).decode())

    def renew(self, number: int) -> Figures:
        certificate = self.start_renewal(number)
        host = tenant_hostname(item_name(number), 0)

        def is_served() -> bool:
            return all(served_certificate(proxy, host) == certificate for proxy in self.proxies)

        return {"served_ms": milliseconds_until(is_served, "the new certificate is served", POLL_SECONDS)}


def served_certificate(proxy: Proxy, host: str) -> bytes | None:
    """None if the handshake fails."""
    try:
        with socket.create_connection((proxy.address, proxy.port), TIMEOUT_SECONDS) as plain:
            with trusting_context().wrap_socket(plain, server_hostname=host) as secure:
                return secure.getpeercert(binary_form=True)
    except OSError:
        return None


def median_cost(setup: Setup, change: Callable[[int], Figures], numbers: list[int]) -> Figures:
    """The medians of that change to each of these tenants."""
    rounds = []
    for number in numbers:
        envoys = setup.fleet.envoys()
        before = cpu(envoys)
        figures = setup.cost(functools.partial(change, number))
        rounds.append(figures | {"envoy_cpu_s": round(setup.fleet.per_proxy(cpu(envoys) - before), 2)})
    names = ("served_ms", "cpu_s", "envoy_cpu_s")
    medians: Figures = {name: statistics.median(figures[name] or 0 for figures in rounds) for name in names}
    return medians | {"settled": all(figures["settled"] for figures in rounds)}


def endpoints_beside_renewals(setup: Setup, all_tenants: Tenants) -> Figures:
    def renew() -> None:
        settled(pids(setup.process))
        all_tenants.start_renewal(setup.tenants // 2)
        time.sleep(HEAD_START_SECONDS)

    return time_endpoints(setup, renew)


def rollouts_beside_renewals(setup: Setup, all_tenants: Tenants) -> Figures:
    finished = threading.Event()

    def keep_renewing() -> None:
        while not finished.is_set():
            all_tenants.start_renewal(setup.tenants // 2)
            finished.wait(RENEWAL_INTERVAL_SECONDS)

    with ThreadPoolExecutor(1) as pool:
        renewals = pool.submit(keep_renewing)
        try:
            return count_failures(setup, ROLLING_ROUTE, restart_backend)
        finally:
            finished.set()
            renewals.result()


def tenants(setup: Setup) -> Figures:
    """The benchmark stops with an error if the control plane or an Envoy restarts, as it does at its memory limit."""
    figures: Figures = {"tenants": setup.tenants, "routes_each": setup.tenant_routes}

    def record(step: str, measured: Figures) -> None:
        print(f"{step}: {measured}", file=sys.stderr)
        figures.update({f"{step}_{name}": value for name, value in measured.items()})

    processes = pids(setup.process)
    all_tenants = Tenants(setup)
    all_tenants.create_first()
    record("creation", setup.cost(all_tenants.create_others))
    record("renewal", median_cost(setup, all_tenants.renew, [setup.tenants // 2] * CHANGES))
    newcomers = list(range(setup.tenants, setup.tenants + CHANGES))
    record("new_tenant", median_cost(setup, all_tenants.add, newcomers))
    record("removal", median_cost(setup, all_tenants.remove, newcomers))
    if setup.plugin:
        record("query", time_status(setup.plugin, processes))
    with rolling_backend(setup):
        record("endpoint_alone", time_endpoints(setup))
        record("endpoint_beside_renewal", endpoints_beside_renewals(setup, all_tenants))
        record("rollout_beside_renewals", rollouts_beside_renewals(setup, all_tenants))
    envoy_rss = setup.fleet.per_proxy(rss(setup.fleet.envoys()))
    # Last, because a route's first request creates its statistics.
    figures["not_served"] = sum(not all(all_tenants.responses(number)) for number in range(setup.tenants))
    return figures | {"peak_rss_mib": round(peak_rss(processes), 1), "envoy_rss_mib": round(envoy_rss, 1)}
