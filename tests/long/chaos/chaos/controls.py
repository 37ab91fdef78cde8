"""Real misbehavior that each check must detect. `--controls` runs these in place of the faults."""

import asyncio

from . import manifests
from .api import path_of
from .fault_proxy import Mode
from .faults import Ended, Fault, Turn, xds_dropped
from .record import Check
from .running import until

# Longer than the time that statuses may take.
LATE_SECONDS = 7


async def detected(turn: Turn, check: Check) -> None:
    async def counted() -> int:
        turn.changes.wake()
        return turn.scene.record.now.violations[check]

    await until(f"the check to report that {check.value}", counted, 60, 1)


async def route_deleted(turn: Turn) -> Ended:
    route = manifests.route("locked")
    await turn.scene.api.delete(path_of(route))
    await detected(turn, Check.REQUESTS)
    await turn.scene.api.apply(route)
    await turn.scene.until_status("locked", 401)
    yield []


async def policy_deleted(turn: Turn) -> Ended:
    policy = manifests.policy("locked", "locked")
    await turn.scene.api.delete(path_of(policy))
    await detected(turn, Check.PROTECTION)
    await turn.scene.api.apply(policy)
    await turn.scene.until_status("locked", 401)
    yield []


async def backends_mislabeled(turn: Turn) -> Ended:
    turn.changes.mislabeled = True
    await detected(turn, Check.ATOMICITY)
    turn.changes.mislabeled = False
    yield []


async def wait_ignores_proxies(turn: Turn) -> Ended:
    """`wait --for=accepted` succeeds although one proxy cannot get the change."""
    turn.changes.state = "accepted"
    async with xds_dropped(turn.scene.proxies[:1]):
        await detected(turn, Check.WAIT)
        turn.changes.state = "serving"
    yield []


async def statuses_rejected(turn: Turn) -> Ended:
    """Status writes keep failing after the fault has ended."""

    async def heal() -> None:
        await asyncio.sleep(LATE_SECONDS)
        await turn.scene.fault_proxy.set(Mode.HEALTHY)

    await turn.scene.fault_proxy.set(Mode.REJECTING_STATUSES)
    healing = asyncio.create_task(heal())
    yield []
    await healing


ALL: dict[Fault, Check] = {
    route_deleted: Check.REQUESTS,
    policy_deleted: Check.PROTECTION,
    backends_mislabeled: Check.ATOMICITY,
    statuses_rejected: Check.STATUSES,
    wait_ignores_proxies: Check.WAIT,
}
