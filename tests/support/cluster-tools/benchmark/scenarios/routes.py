"""Scenarios that affect all routes at once."""

import os
import signal
import time

from ..changes import time_change
from ..clients import start_steady_client
from ..objects import Manifest, kubectl, route, submit
from ..usage import cpu, in_pod, pids
from ..waiting import WINDOW_SECONDS, settled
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
        last = setup.routes - 1
        return milliseconds_until(lambda: setup.fleet.serves(last, status), f"route r{last} returns {status}")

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
    was_in_pod = any(map(in_pod, old))

    def has_restarted() -> bool:
        new = [pid for pid in pids(setup.process) if in_pod(pid) == was_in_pod]
        return bool(new) and not {*old} & {*new}

    traffic = start_steady_client(setup.fleet.address)
    for pid in old:
        os.kill(pid, signal.SIGKILL)
    milliseconds_until(has_restarted, "a restart", 0.02)
    started = time.monotonic()
    time_change(setup.fleet, 1, "restarted")
    served_ms = round((time.monotonic() - started) * 1e3)
    # Requests can also fail after the first change. The control plane may not be idle while the client runs.
    time.sleep(WINDOW_SECONDS)
    tally = traffic.finish()
    figures = setup.cost(lambda: {"served_ms": served_ms})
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
