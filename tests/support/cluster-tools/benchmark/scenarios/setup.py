"""What every scenario has, and the figures that most of them report."""

import sys
import time
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

from ..api_server import ApiServer, collection
from ..fleet import Fleet
from ..usage import cpu, pids, rss, working_set
from ..waiting import settled, until

GATEWAY_API = "gateway.networking.k8s.io/v1"
HTTP_ROUTES = collection(GATEWAY_API, "HTTPRoute", "bench")

Figures = dict[str, float | bool | None]


@dataclass(frozen=True)
class Setup:
    api: ApiServer
    gateway_class: str
    process: str
    # The proxies of the Gateway, and the number of its routes.
    fleet: Fleet
    routes: int
    traffic_seconds: int
    plugin: Path | None
    tenants: int
    tenant_routes: int

    def cost(self, action: Callable[[], Figures | None]) -> Figures:
        """The action's figures, the control plane's CPU time until it is idle again, and its memory then."""
        processes = pids(self.process)
        before = cpu(processes)
        figures = action() or {}
        is_settled = settled(processes)
        return {
            **figures,
            "cpu_s": round(cpu(processes) - before, 3),
            "rss_mib": round(rss(processes), 1),
            "working_set_mib": working_set(processes),
            "settled": is_settled,
        }


def milliseconds_until(condition: Callable[[], bool], what: str, step: float = 0.005) -> int:
    started = time.monotonic()
    if not until(condition, 900, step):
        sys.exit(f"error: waited 900 s until {what}: check `kubectl get pods -A`")
    return round((time.monotonic() - started) * 1e3)
