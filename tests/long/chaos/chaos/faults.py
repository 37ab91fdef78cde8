"""The faults. Each yields when it has ended, and cleans up after the recovery has been measured."""

import asyncio
import contextlib
import os
import random
import signal
import time
from collections.abc import AsyncIterator, Callable, Sequence
from dataclasses import dataclass

from . import manifests, pods, rotation
from .api import Object, path_of
from .changes import Changes
from .fault_proxy import Mode
from .manifests import APPS, TENANT
from .running import Aborted, run, until
from .scene import Scene
from .statuses import GATEWAY

XDS_PORT = "18000"


@dataclass(frozen=True)
class Turn:
    """One occurrence of a fault."""

    scene: Scene
    changes: Changes
    chance: random.Random
    seconds: float
    first_round: bool

    async def hold(self, every: float = 1, action: Callable[[], None] = lambda: None) -> None:
        """Keeps the fault for its time, and makes sure that objects change meanwhile."""
        end = time.monotonic() + self.seconds
        action()
        self.changes.wake()
        await self.changes.add_protected_route()
        while (left := end - time.monotonic()) > every:
            await asyncio.sleep(every)
            action()
        await asyncio.sleep(left)


# A fault yields the objects that it has just written.
Ended = AsyncIterator[list[Object]]
Fault = Callable[[Turn], Ended]


async def agents_killed(turn: Turn) -> Ended:
    """Both agents get SIGKILL. The fault ends when the kubelet has restarted them and they are ready."""
    killed = {agent.pid for agent in await turn.scene.ready_agents()}
    for pid in killed:
        os.kill(pid, signal.SIGKILL)
    turn.changes.wake()

    async def restarted() -> bool:
        return killed.isdisjoint(agent.pid for agent in await turn.scene.ready_agents())

    await until("the agents to restart", restarted)
    yield []


async def agent_lost(turn: Turn) -> Ended:
    """An agent gets SIGKILL and its pod is deleted, as when a node fails.

    The fault ends when a new pod is ready and, for a leader, when its Lease has expired. The first round takes the
    leader. Later rounds take the newer pod, so that the other process runs long enough to show a leak.
    """
    scene = turn.scene
    agents, leader = await scene.ready_agents(), await pods.leader(scene.api)
    victim = next((agent for agent in agents if turn.first_round and agent.name == leader), agents[-1])
    lease_seconds = (await scene.api.get(pods.LEASE))["spec"]["leaseDurationSeconds"]
    os.kill(victim.pid, signal.SIGKILL)
    expired = time.monotonic() + (lease_seconds if victim.name == leader else 0)
    await scene.api.delete(f"{victim.path}?gracePeriodSeconds=0")
    turn.changes.wake()
    await scene.ready_agents()
    while time.monotonic() < expired and await pods.leader(scene.api) == victim.name:
        await asyncio.sleep(0.2)
    yield []


async def freeze(turn: Turn, leading: bool) -> None:
    agents, leader = await turn.scene.ready_agents(), await pods.leader(turn.scene.api)
    victim = next(agent for agent in agents if (agent.name == leader) == leading)
    os.kill(victim.pid, signal.SIGSTOP)
    try:
        await turn.hold()
    finally:
        os.kill(victim.pid, signal.SIGCONT)


async def leader_frozen(turn: Turn) -> Ended:
    await freeze(turn, leading=True)
    yield []


async def follower_frozen(turn: Turn) -> Ended:
    await freeze(turn, leading=False)
    yield []


async def disturb_api(turn: Turn, mode: Mode, every: float = 1, action: Callable[[], None] = lambda: None) -> None:
    proxy = turn.scene.fault_proxy
    hits = proxy.hits
    await proxy.set(mode)
    try:
        await turn.hold(every, action)
    finally:
        await proxy.set(Mode.HEALTHY)
    if proxy.hits == hits:
        raise Aborted("the fault affected no request: the agents do not use the fault proxy")


async def api_away(turn: Turn) -> Ended:
    await disturb_api(turn, Mode.AWAY)
    yield []


async def api_silent(turn: Turn) -> Ended:
    await disturb_api(turn, Mode.SILENT)
    yield []


async def api_slow(turn: Turn) -> Ended:
    await disturb_api(turn, Mode.SLOW)
    yield []


async def api_429(turn: Turn) -> Ended:
    """Some watches end and cannot start again, while the others keep delivering events."""
    await disturb_api(turn, Mode.THROTTLING, 5, lambda: turn.scene.fault_proxy.cut_watches(0.5))
    yield []


async def api_410(turn: Turn) -> Ended:
    await disturb_api(turn, Mode.HEALTHY, 5, turn.scene.fault_proxy.expire_watches)
    yield []


async def watches_cut(turn: Turn) -> Ended:
    await disturb_api(turn, Mode.HEALTHY, 1, lambda: turn.scene.fault_proxy.cut_watches(0.5))
    yield []


def in_network_of(pod: pods.Pod) -> list[str]:
    return ["nsenter", f"--net=/proc/{pod.pid}/ns/net"]


@contextlib.asynccontextmanager
async def xds_dropped(proxies: Sequence[pods.Pod]) -> AsyncIterator[None]:
    """Drops the packets between these proxies and the agents, in the proxies' own network namespaces."""

    async def rules(verb: str) -> None:
        for proxy in proxies:
            tool = "ip6tables" if ":" in proxy.address else "iptables"
            for chain, port in (("INPUT", "--sport"), ("OUTPUT", "--dport")):
                await run(*in_network_of(proxy), tool, "-w", verb, chain, "-p", "tcp", port, XDS_PORT, "-j", "DROP")

    await rules("-I")
    try:
        yield
    finally:
        await rules("-D")


async def xds_cut(turn: Turn) -> Ended:
    async with xds_dropped(turn.chance.sample(turn.scene.proxies, turn.chance.choice([1, 2]))):
        await turn.hold()
    yield []


async def listener_certificate_rotated(turn: Turn) -> Ended:
    scene = turn.scene
    certificate = await scene.renew_certificate()
    turn.changes.wake()
    yield []

    async def presented() -> bool:
        found = []
        for proxy in scene.proxies:
            connection = scene.secure_connection(proxy.address)
            found.append((await connection.open()).writer.get_extra_info("ssl_object").getpeercert(binary_form=True))
            connection.close()
        return set(found) == {certificate}

    await until("each proxy to present the new certificate", presented)


async def xds_certificates_rotated(turn: Turn) -> Ended:
    """The xDS connections are closed at the end, so the recovery needs a handshake with the new certificates."""
    await rotation.rotate(turn.scene)
    for proxy in turn.scene.proxies:
        closed = await run(*in_network_of(proxy), "ss", "--kill", "--tcp", "--no-header", "dport", "=", XDS_PORT)
        if XDS_PORT not in closed:
            raise Aborted(f"ss closed no xDS connection of {proxy.name}: {closed}")
    yield []


async def namespace_deleted(turn: Turn) -> Ended:
    """Kubernetes deletes the routes and the policy of the namespace in any order. Their backend is elsewhere."""
    scene = turn.scene
    namespace = manifests.namespace(TENANT)
    await until("the namespace of the previous turn to be deleted", scene.namespaces_are_gone)
    await scene.api.apply(namespace, manifests.api_key("tenant", within=TENANT))
    await scene.api.apply(manifests.policy("tenant", "tenant", TENANT))
    scene.protected.add("tenant")
    await scene.api.apply(*(manifests.route(name, within=TENANT) for name in ("t1", "t2", "t3", "tenant")))
    await scene.until_status("tenant", 401)
    await scene.api.delete(path_of(namespace))

    async def emptied() -> bool:
        return all(key[1] != TENANT for key in scene.statuses.objects)

    await until("the objects of the namespace to be deleted", emptied)
    yield []
    for name in ("t1", "tenant"):
        await scene.until_status(name, 404)
    scene.protected.remove("tenant")


async def object_poisoned(turn: Turn) -> Ended:
    """The recovery is measured while the poisoned objects exist."""
    items = manifests.poisoned(f"r{turn.chance.randrange(turn.scene.settings.routes)}")
    turn.changes.wake()
    yield [await turn.scene.api.apply(item) for item in items]
    for item in items:
        await turn.scene.api.delete(path_of(item))

    async def deleted() -> bool:
        return all(key[2] != "poisoned" for key in turn.scene.statuses.objects)

    await until("the poisoned objects to be deleted", deleted)


async def policy_rejected(turn: Turn) -> Ended:
    """Envoy rejects an edit of a route's SecurityPolicy, while another route gets its first policy."""
    scene, statuses = turn.scene, turn.scene.statuses
    await scene.api.apply(manifests.policy("mistaken", "locked"))
    scene.protected.add("mistaken")
    await scene.api.apply(manifests.route("mistaken"), manifests.route("innocent"))
    await scene.until_status("mistaken", 401)
    await scene.until_status("innocent", 200)
    statuses.quarantined.clear()
    items = [manifests.mistaken_policy("mistaken", "locked"), manifests.policy("innocent", "locked")]
    turn.changes.wake()
    yield [await scene.api.apply(item) for item in turn.chance.sample(items, len(items))]

    await scene.until_status("mistaken", 500)
    await scene.until_status("innocent", 401)
    if ("SecurityPolicy", APPS, "mistaken") not in statuses.quarantined:
        scene.record.problems.append("policy-rejected: the policy's status reports no rejection by Envoy")
    if blamed := sorted("/".join(key) for key in statuses.quarantined if key[2] != "mistaken" and key != GATEWAY):
        scene.record.problems.append(f"policy-rejected: innocent objects were blamed: {', '.join(blamed)}")
    for name in ("mistaken", "innocent"):
        await scene.api.delete(path_of(manifests.route(name)))
        await scene.api.delete(path_of(manifests.policy(name, "locked")))
        await scene.until_status(name, 404)
    scene.protected.remove("mistaken")


ALL: list[Fault] = [
    agents_killed,
    agent_lost,
    leader_frozen,
    follower_frozen,
    api_away,
    api_silent,
    api_slow,
    api_429,
    api_410,
    watches_cut,
    xds_cut,
    listener_certificate_rotated,
    xds_certificates_rotated,
    namespace_deleted,
    object_poisoned,
    policy_rejected,
]


def name_of(fault: Fault) -> str:
    return fault.__name__.replace("_", "-")
