"""Finds the agents and the proxies of the test's own installation, and their processes."""

import contextlib
from dataclasses import dataclass
from pathlib import Path

from .api import Api, Object, collection
from .manifests import SYSTEM

LEASE = f"{collection('coordination.k8s.io/v1', 'Lease', SYSTEM)}/5b9825d2.gateway.envoyproxy.io"


@dataclass(frozen=True)
class Pod:
    name: str
    address: str
    created: str
    ready: bool
    restarts: int
    pid: int

    @property
    def path(self) -> str:
        return f"{collection('v1', 'Pod', SYSTEM)}/{self.name}"


def process_of(container: Object) -> int | None:
    """The first process in the container's cgroup."""
    identity = container.get("containerID", "").rpartition("/")[2]
    for process in Path("/proc").glob("[0-9]*") if identity else ():
        with contextlib.suppress(OSError):  # it has exited
            if identity in (process / "cgroup").read_text() and (process / "cmdline").read_bytes():
                return int(process.name)
    return None


async def running(api: Api, selector: str, container: str) -> list[Pod]:
    """The pods in which this container runs, oldest first."""
    pods = []
    for pod in (await api.get(f"{collection('v1', 'Pod', SYSTEM)}?labelSelector={selector}"))["items"]:
        meta, statuses = pod["metadata"], pod["status"].get("containerStatuses", [])
        for status in statuses:
            if status["name"] == container and "deletionTimestamp" not in meta and (pid := process_of(status)):
                ready = all(each["ready"] for each in statuses)
                address = pod["status"].get("podIP", "")
                pods.append(Pod(meta["name"], address, meta["creationTimestamp"], ready, status["restartCount"], pid))
    return sorted(pods, key=lambda pod: (pod.created, pod.name))


async def agents(api: Api) -> list[Pod]:
    return await running(api, "control-plane=envoy-gateway", "envoy-gateway")


async def proxies(api: Api) -> list[Pod]:
    return await running(api, "app.kubernetes.io/component=proxy", "envoy")


def both_ready(pods: list[Pod]) -> list[Pod] | None:
    return pods if len(pods) == 2 and all(pod.ready for pod in pods) else None


async def leader(api: Api) -> str:
    """The name of the pod that holds the Lease."""
    holder: str = (await api.get(LEASE)).get("spec", {}).get("holderIdentity", "")
    return holder.rpartition("_")[0]
