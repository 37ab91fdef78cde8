"""Runs faults in a seeded order, and measures the recovery from each."""

import asyncio
import itertools
import math
import os
import random
import time
from collections.abc import Iterator, Sequence

from . import faults, manifests
from .api import Object
from .changes import Changes
from .faults import Fault, Turn
from .record import Check, Episode
from .running import Aborted, until
from .scene import Scene

STATUS_SECONDS = 5
RECOVERY_SECONDS = 90
# The first round is short, so that it fits in two minutes.
FIRST_ROUND_SECONDS = 3
# Some outlast the Lease (15 s) and the agent's request timeout (30 s). After 40 s the kubelet restarts a frozen agent.
LATER_SECONDS = (2, 5, 8, 12, 20, 35)


def turns(seed: int, chosen: Sequence[Fault]) -> Iterator[tuple[Fault, float, bool]]:
    """Each fault with its duration, and whether it is in the first round. Each round is in a new order.

    Only the first round kills both agents, so that one process runs long enough to show a leak.
    """
    chance = random.Random(seed)
    for fault in chance.sample(chosen, len(chosen)):
        yield fault, FIRST_ROUND_SECONDS, True
    later = [fault for fault in chosen if fault is not faults.agents_killed]
    while later:
        for fault in chance.sample(later, len(later)):
            yield fault, chance.choice(LATER_SECONDS), False


class Schedule:
    def __init__(self, scene: Scene, changes: Changes) -> None:
        self.scene, self.changes = scene, changes
        self.versions = itertools.count(1)

    async def run(self, chosen: Sequence[Fault], minutes: float) -> None:
        """The first round always completes."""
        end = time.monotonic() + minutes * 60
        for fault, seconds, first_round in turns(self.scene.settings.seed, chosen):
            if not first_round and time.monotonic() + seconds > end:
                return
            await self.run_one(fault, seconds, first_round)

    async def run_one(self, fault: Fault, seconds: float, first_round: bool) -> None:
        scene, record = self.scene, self.scene.record
        episode = Episode(faults.name_of(fault))
        record.episodes.append(episode)
        record.log(episode.fault)
        chance = random.Random(f"{scene.settings.seed} {len(record.episodes)}")
        started = time.monotonic()
        async for written in fault(Turn(scene, self.changes, chance, seconds, first_round)):
            episode.fault_seconds = time.monotonic() - started
            await self.recover(episode, written)
        await self.changes.remove_added_routes()
        record.log(
            f"  lasted {episode.fault_seconds:.1f} s; then statuses took {episode.status_seconds:.1f} s and a change "
            f"was served in {episode.served_seconds:.1f} s; load {episode.load:.1f}"
        )

    async def recover(self, episode: Episode, written: list[Object]) -> None:
        """Changes one more route, and waits for all statuses, for that route, and for a success of `wait`."""
        scene, version, confirmed = self.scene, next(self.versions), self.changes.confirmed
        marker = await scene.api.apply(manifests.route("marker", version))
        ended = time.monotonic()

        async def served() -> float | None:
            everywhere = all(each == (200, str(version)) for each in await scene.probe_all("marker"))
            seconds = time.monotonic() - ended
            if not everywhere and seconds > RECOVERY_SECONDS:
                scene.record.problems.append(f"{episode.fault}: a change was not served in {RECOVERY_SECONDS} s")
            return seconds if everywhere or seconds > RECOVERY_SECONDS else None

        (episode.status_seconds, last), episode.served_seconds = await asyncio.gather(
            scene.statuses.catch_up([*written, marker], RECOVERY_SECONDS),
            until("each proxy to serve a change after the fault", served, math.inf, 0.1),
        )
        episode.load = os.getloadavg()[0]
        if episode.status_seconds > STATUS_SECONDS:
            names = ", ".join("/".join(key) for key in last[:3])
            scene.record.violate(Check.STATUSES, f"{episode.status_seconds:.1f} s for {names}")

        async def wait_succeeded() -> bool:
            return self.changes.confirmed > confirmed

        try:
            await until("`wait` to succeed", wait_succeeded, RECOVERY_SECONDS)
        except Aborted as error:
            scene.record.problems.append(f"{episode.fault}: {error}:\n{self.changes.last_failure}")
            scene.record.log(f"  ✗ {scene.record.problems[-1]}")
