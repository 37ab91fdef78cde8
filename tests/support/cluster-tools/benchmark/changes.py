"""Changes single routes, and measures what a change costs."""

import statistics
import sys
import time
from dataclasses import dataclass

from .clients import start_steady_client
from .fleet import Fleet
from .memory import total_memory
from .objects import change_route, writes
from .usage import cpu, main_thread_cpu, rss, working_set
from .waiting import settled, until


@dataclass(frozen=True)
class Changes:
    """The cost of all changes at one size."""

    latencies_s: list[float]
    cpu_s: float
    envoy_median_cpu_s: float | None
    writes: float
    rss_mib: float
    working_set_mib: float | None
    total_memory: dict[str, float | None] | None
    requests: int
    failures: int
    settled: bool


def time_change(fleet: Fleet, i: int, value: str) -> float:
    """Changes route `i` and returns the seconds until every proxy serves the change."""
    change_route(i, value)
    started = time.monotonic()
    if not until(lambda: fleet.serves(i, value=value), 180):
        sys.exit(f"error: the change to HTTPRoute bench/r{i} was not served in 180 s: check `kubectl get pods -A`")
    return time.monotonic() - started


def measure_changes(fleet: Fleet, processes: list[int], routes: int, changes: int) -> Changes:
    # Envoy applies configuration on its main thread and serves requests on other threads. The main thread also
    # flushes stats every 5 s, so the result is the median and not the mean.
    envoys = fleet.envoys()
    traffic = start_steady_client(fleet.address)
    latencies, envoy_costs = [], []
    writes_before, cpu_before = writes(), cpu(processes)
    targets = [1 + (n * 7919) % (routes - 1) for n in range(changes)]
    for n, target in enumerate(targets):
        envoys_before = {pid: main_thread_cpu(pid) for pid in envoys}
        # The value includes the size, because a route may have been changed at an earlier size.
        latencies.append(time_change(fleet, target, f"v{routes}-{n + 1}"))
        time.sleep(0.3)
        if envoys:
            used = sum(main_thread_cpu(pid) - before for pid, before in envoys_before.items())
            envoy_costs.append(fleet.per_proxy(used))
    # A control plane that receives a log of the requests is not idle while the client runs.
    tally = traffic.finish()
    is_settled = settled(processes, targets[-1])
    cpu_after, writes_after = cpu(processes), writes()
    return Changes(
        latencies_s=sorted(latencies),
        cpu_s=cpu_after - cpu_before,
        envoy_median_cpu_s=statistics.median(envoy_costs) if envoy_costs else None,
        writes=writes_after - writes_before,
        rss_mib=rss(processes),
        working_set_mib=working_set(processes),
        total_memory=total_memory(processes, fleet),
        requests=tally.request_count(),
        failures=tally.failure_count(),
        settled=is_settled,
    )
