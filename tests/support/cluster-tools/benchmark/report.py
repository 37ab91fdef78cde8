"""Turns measurements into JSON results and a table."""

from collections.abc import Callable
from typing import Any

from .changes import Changes
from .load import Load

Result = dict[str, Any]

ROWS: dict[str, Callable[[Result], float | None]] = {
    "CPU per changed route (ms)": lambda r: r["cpu_ms_per_change"],
    "CPU per created route (ms)": lambda r: r["cpu_ms_per_created_route"],
    "resident memory (MiB)": lambda r: r["rss_mib"],
    "working set (MiB)": lambda r: r["working_set_mib"],
    "change until served, median (ms)": lambda r: r["change_to_served_ms"]["p50"],
    "Envoy CPU per change (ms)": lambda r: r["envoy_cpu_ms_per_change"],
    "resident memory with the proxies (MiB)": lambda r: (r["total_memory"] or {}).get("rss_mib"),
}


def result(
    label: str, routes: int, proxies: int, own_services: bool, idle_rss_mib: float, loads: list[Load], changes: Changes
) -> Result:
    """`loads` has every step up to this size."""
    load, latencies, envoy = loads[-1], changes.latencies_s, changes.envoy_median_cpu_s
    count = len(latencies)
    return {
        "label": label,
        "routes": routes,
        "proxies": proxies,
        "own_services": own_services,
        "create_s": round(sum(step.create_s for step in loads), 1),
        "last_served_after_create_s": round(load.last_served_s, 2),
        "load_cpu_s": round(sum(step.cpu_s for step in loads), 2),
        "cpu_ms_per_created_route": round(load.cpu_s / load.routes * 1e3, 3),
        "api_writes_per_route": round(load.writes / load.routes, 2),
        "rss_idle_mib": round(idle_rss_mib, 1),
        "rss_mib": round(load.rss_mib, 1),
        "rss_after_mib": round(changes.rss_mib, 1),
        "working_set_mib": changes.working_set_mib,
        "total_memory": changes.total_memory,
        "change_to_served_ms": {
            "p50": round(latencies[count // 2] * 1e3),
            "p90": round(latencies[int(count * 0.9)] * 1e3),
            "max": round(latencies[-1] * 1e3),
        },
        "cpu_ms_per_change": round(changes.cpu_s / count * 1e3, 2),
        "envoy_cpu_ms_per_change": None if envoy is None else round(envoy * 1e3, 1),
        "writes_per_change": round(changes.writes / count, 2),
        "client_requests": changes.requests,
        "client_not_200": changes.failures,
        "settled": load.settled and changes.settled,
    }


def cells(values: list[float | None]) -> list[str]:
    """Each value after the first has its growth factor, relative to the first."""
    first = values[0]
    return [
        "-" if value is None else f"{value:,} ({value / first:.1f}x)" if at and first else f"{value:,}"
        for at, value in enumerate(values)
    ]


def table(results: list[Result]) -> str:
    rows = [["routes", *cells([r["routes"] for r in results])]]
    rows += [[name, *cells([field(r) for r in results])] for name, field in ROWS.items()]
    widths = [max(map(len, column)) for column in zip(*rows, strict=True)]
    return "\n".join(
        "   ".join([row[0].ljust(widths[0]), *map(str.rjust, row[1:], widths[1:], strict=True)]) for row in rows
    )
