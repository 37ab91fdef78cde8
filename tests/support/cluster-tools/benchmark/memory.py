"""The memory of the whole gateway: the control plane, and the pods of the proxies."""

from .fleet import Fleet
from .usage import rss, working_set


def total_memory(control_plane: list[int], fleet: Fleet) -> dict[str, float | None] | None:
    """None unless the pod of every proxy runs on this machine."""
    if not all(proxy.pod and proxy.envoys() for proxy in fleet.proxies):
        return None
    envoys, sidecars = fleet.envoys(), fleet.sidecars()
    everything = [*control_plane, *envoys, *sidecars]
    return {
        "rss_mib": round(rss(everything), 1),
        "working_set_mib": working_set(everything),
        "control_plane_rss_mib": round(rss(control_plane), 1),
        "envoys_rss_mib": round(rss(envoys), 1),
        "sidecars_rss_mib": round(rss(sidecars), 1),
    }
