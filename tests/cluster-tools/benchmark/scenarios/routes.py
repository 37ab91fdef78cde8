"""Scenarios that affect all routes at once."""

import os
import signal
import time

from ..changes import time_change
from ..clients import get, start_steady_client
from ..objects import Manifest, kubectl, route, submit
from ..usage import cpu, pids
from ..waiting import settled
from .setup import GATEWAY_API, HTTP_ROUTES, Figures, Setup, milliseconds_until

FOREIGN_ROUTES_PER_ROUTE = 8


def one_policy(setup: Setup) -> Figures:
    """A SecurityPolicy on the Gateway denies the requests to all routes."""
    policy: Manifest = {
        "apiVersion": "gateway.envoyproxy.io/v1alpha1",
        "kind": "SecurityPolicy",
        "metadata": {"name": "deny", "namespace": "bench"},
        "spec": {
            "targetRefs": [{"group": "gateway.networking.k8s.io", "kind": "Gateway", "name": "bench"}],
            "authorization": {"defaultAction": "Deny"},
        },
    }

    def time_status(status: int) -> int:
        host = f"r{setup.routes - 1}.example.com"
        return milliseconds_until(lambda: get(setup.address, host)[0] == status, f"{host} returns {status}")

    def apply() -> Figures:
        submit("create", [policy])
        return {"served_ms": time_status(403)}

    figures = setup.cost(apply)
    submit("delete", [policy])
    time_status(200)
    settled(pids(setup.process))
    return figures


def restart(setup: Setup) -> Figures:
    """The control plane is killed. The time runs from its new process until Envoy serves a change."""
    old = pids(setup.process)
    traffic = start_steady_client(setup.address)
    for pid in old:
        os.kill(pid, signal.SIGKILL)
    milliseconds_until(lambda: bool(new := pids(setup.process)) and not {*old} & {*new}, "a restart", 0.02)
    started = time.monotonic()
    time_change(setup.address, 1, "restarted")
    served_ms = round((time.monotonic() - started) * 1e3)
    figures = setup.cost(lambda: {"served_ms": served_ms})
    tally = traffic.finish()
    # All of the new process's time counts.
    return {**figures, "cpu_s": round(cpu(pids(setup.process)), 3), "client_not_200": tally.failure_count()}


def deletion(setup: Setup) -> Figures:
    """All routes but one are deleted."""
    return setup.cost(lambda: setup.api.delete(f"{HTTP_ROUTES}/r{i}" for i in range(1, setup.routes)))


def foreign_routes(setup: Setup) -> Figures:
    """Routes are created for the Gateway of another controller."""
    count = setup.routes * FOREIGN_ROUTES_PER_ROUTE
    kubectl("create", "namespace", "bench-foreign")
    gateway: Manifest = {
        "apiVersion": GATEWAY_API,
        "kind": "Gateway",
        "metadata": {"name": "bench"},
        "spec": {"gatewayClassName": "other", "listeners": [{"name": "http", "protocol": "HTTP", "port": 80}]},
    }
    setup.api.create("bench-foreign", [gateway])
    routes = (route(i, namespace="bench-foreign") for i in range(count))
    return {"routes": count, **setup.cost(lambda: setup.api.create("bench-foreign", routes))}
