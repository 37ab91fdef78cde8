"""Samples the memory and the file descriptors of the agents and the proxies, and detects growth."""

import asyncio
import contextlib
import os
import statistics
import time
from dataclasses import dataclass, field
from pathlib import Path

from . import pods
from .api import Api

INTERVAL = 5
# A process that ran for a shorter time is still filling its caches, so its growth is not judged.
JUDGED_AFTER = 20 * 60
MEMORY_GROWTH = 1.15
DESCRIPTOR_GROWTH = 10


@dataclass
class Series:
    """The samples of one process."""

    program: str
    times: list[float] = field(default_factory=list)
    mebibytes: list[float] = field(default_factory=list)
    descriptors: list[float] = field(default_factory=list)

    @property
    def seconds(self) -> float:
        return self.times[-1] - self.times[0]

    @property
    def flat(self) -> bool | None:
        """Compares the last quarter of the samples with the second. `None` if the process ran too briefly."""
        if self.seconds < JUDGED_AFTER:
            return None
        memory, descriptors = quarters(self.mebibytes), quarters(self.descriptors)
        return memory[3] <= memory[1] * MEMORY_GROWTH and descriptors[3] <= descriptors[1] + DESCRIPTOR_GROWTH


def quarters(samples: list[float]) -> list[float]:
    """The median of each quarter."""
    count = len(samples)
    return [statistics.median(samples[count * part // 4 : count * (part + 1) // 4]) for part in range(4)]


async def sample(api: Api, series: dict[int, Series]) -> None:
    while True:
        for program, group in (("agent", await pods.agents(api)), ("Envoy", await pods.proxies(api))):
            for pod in group:
                with contextlib.suppress(OSError):  # it has exited
                    pages = int(Path(f"/proc/{pod.pid}/statm").read_text().split()[1])
                    descriptors = len(os.listdir(f"/proc/{pod.pid}/fd"))
                    found = series.setdefault(pod.pid, Series(program))
                    found.times.append(time.monotonic())
                    found.mebibytes.append(pages * os.sysconf("SC_PAGE_SIZE") / 2**20)
                    found.descriptors.append(descriptors)
        await asyncio.sleep(INTERVAL)
