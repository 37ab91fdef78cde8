"""What the parts of a run share: its clock, the plugin, the clients' records and the evidence of misses."""

import asyncio
import time
from dataclasses import dataclass, field
from pathlib import Path

from paging.backends import Backend
from paging.plan import Plan
from paging.truth import Record, clock


@dataclass(frozen=True)
class Output:
    code: int
    stdout: str
    stderr: str


@dataclass(frozen=True)
class Target:
    """A row of the result."""

    name: str
    measured: str
    is_met: bool


@dataclass
class Run:
    rate: int
    seconds: float
    plan: Plan
    plugin_binary: Path
    folder: Path
    evidence: Path
    backends: dict[str, Backend]
    records: dict[str, Record]
    started: float = field(default_factory=time.time)
    misses: set[str] = field(default_factory=set)

    def is_over(self) -> bool:
        return time.time() >= self.started + self.seconds

    async def sleep_until(self, share: float) -> None:
        await asyncio.sleep(self.started + share * self.seconds - time.time())

    def routes_of(self, service: str) -> list[str]:
        return [route.name for route in self.plan.routes if route.service == service]

    def log(self, text: str) -> None:
        print(f"{clock(time.time())} [{self.rate}/s] {text}", flush=True)

    async def plugin(self, *arguments: str) -> Output:
        agent, pipe = f"--agent={self.folder}/state/sockets/api.sock", asyncio.subprocess.PIPE
        process = await asyncio.create_subprocess_exec(self.plugin_binary, *arguments, agent, stdout=pipe, stderr=pipe)
        stdout, stderr = await process.communicate()
        return Output(await process.wait(), stdout.decode(), stderr.decode())

    async def miss(self, name: str, text: str, route: str = "") -> None:
        """Appends to the file `name`. The first time, it also prints, and saves what the agent and the clients saw."""
        parts = [f"{clock(time.time())} {text}"]
        if name not in self.misses:
            self.misses.add(name)
            self.log(f"MISS {name}: {text.splitlines()[0]}")
            explanation = await self.plugin("explain", f"httproute/{route}" if route else "gateway/edge", "--since=30m")
            parts += [explanation.stdout, explanation.stderr]
            if route:
                parts += ["The clients got:", self.records[route].describe()]
        with (self.evidence / f"{name}.txt").open("a") as file:
            print(*parts, sep="\n", file=file)
