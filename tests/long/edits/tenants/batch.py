"""Runs sequences on one installation, and compares it with a fresh agent after each."""

import asyncio
import contextlib
import itertools
import tempfile
import time
from collections.abc import AsyncIterator
from dataclasses import dataclass, field
from pathlib import Path

from gateway_testing import machine
from gateway_testing.agent import LoadError, Profile, keep_files
from gateway_testing.data import Json
from tenants import objects, oracle
from tenants.bystanders import Traffic
from tenants.installation import Cluster, Installation, Standalone
from tenants.objects import Keys
from tenants.observation import Observation, observe
from tenants.world import Disturbance, Step, World, sequences

# An agent is at rest if its proxies are current, and two observations this far apart are equal.
REST_SECONDS = 1.0


@dataclass(frozen=True)
class Plan:
    """The sequences of one installation."""

    seed: int
    index: int
    count: int
    binaries: Path
    envoy: Path
    profile: Profile
    is_in_cluster: bool
    patience: float
    keep: Path | None


@dataclass
class Verdict:
    """What one sequence showed."""

    steps: list[Step]
    requests: int = 0
    differences: list[str] = field(default_factory=list)
    failed_requests: list[str] = field(default_factory=list)
    not_judged: list[str] = field(default_factory=list)

    @property
    def failures(self) -> list[str]:
        """All that fails the test."""
        return self.differences + self.failed_requests + self.not_judged


async def _require_current(installation: Installation) -> None:
    proxies = await installation.proxies()
    if len(proxies) < len(objects.Gateway) or any(proxy["state"] != "current" for proxy in proxies):
        raise LoadError(f"its proxies are {[(proxy['state'], proxy.get('why')) for proxy in proxies]}")


class Batch:
    """The steps of a plan."""

    def __init__(self, plan: Plan, folder: Path) -> None:
        self._plan = plan
        self._folder = folder
        self._keys = Keys.issue()

    def _objects(self, world: World, installation: Installation) -> list[Json]:
        return objects.of_world(world, self._keys, installation.first_port)

    @contextlib.asynccontextmanager
    async def _installed(self, world: World, name: str, is_in_cluster: bool) -> AsyncIterator[Installation]:
        plan, folder = self._plan, self._folder / name
        with machine.free_ports(objects.PORTS) as port:
            installation: Installation
            if is_in_cluster:
                installation = Cluster(plan.binaries / "kubectl-gateway", port)
            else:
                installation = Standalone(plan.binaries / "gateway-agent", plan.envoy, folder, port, plan.profile)
            try:
                await installation.start(self._objects(world, installation))
                yield installation
            finally:
                await installation.stop()
                if plan.keep and not is_in_cluster:
                    keep_files(folder, plan.keep / str(plan.index) / name)

    async def _at_rest(self, installation: Installation, deadline: float) -> Observation:
        last, why = None, "it was not observed twice"
        while time.monotonic() < deadline:
            try:
                await _require_current(installation)
                observation = await observe(installation, self._keys)
            except LoadError as error:
                last, why = None, str(error)
            else:
                if observation == last:
                    return observation
                if last:
                    why = f"it still changes: {oracle.differences(World(), observation, last)}"
                last = observation
            await asyncio.sleep(REST_SECONDS if last else REST_SECONDS / 4)
        raise LoadError(f"the agent with port {installation.first_port} is not at rest: {why}")

    async def _compare(self, installation: Installation, world: World, name: str) -> list[str]:
        """The differences that remain when the patience ends. A repeated trial follows a change after a pause."""
        async with self._installed(world, name, is_in_cluster=False) as fresh:
            deadline = time.monotonic() + self._plan.patience
            found: list[str] = []
            while True:
                at_rest = (self._at_rest(each, deadline) for each in (installation, fresh))
                try:
                    ours, theirs = await asyncio.gather(*at_rest)
                except LoadError:
                    if found:
                        return found
                    raise
                found = oracle.differences(world, ours, theirs) + oracle.wrongly_closed(world, ours)
                if not found:
                    return []

    async def _run_step(self, installation: Installation, step: Step, traffic: Traffic) -> None:
        await installation.apply(self._objects(step.world, installation))
        await asyncio.sleep(step.seconds)
        if not step.disturbance:
            return
        kills_envoy = Disturbance.ENVOY in step.disturbance
        if kills_envoy:
            traffic.begin_kill()
        await installation.kill(step.disturbance)
        if kills_envoy:
            traffic.end_kill()
        await asyncio.sleep(step.seconds)

    async def _run_sequence(self, installation: Installation, before: World, steps: list[Step], name: str) -> Verdict:
        verdict = Verdict(steps)
        traffic = Traffic(installation, self._keys, [before, *(step.world for step in steps)])
        sending = asyncio.create_task(traffic.run())
        try:
            for step in steps:
                await self._run_step(installation, step, traffic)
            verdict.differences = await self._compare(installation, steps[-1].world, name)
        except LoadError as error:
            verdict.not_judged.append(f"not judged: {error}")
        finally:
            sending.cancel()
        verdict.requests = traffic.requests
        verdict.failed_requests = [f"{count} times {what}" for what, count in traffic.failures.items()]
        return verdict

    async def run(self) -> list[Verdict]:
        """One verdict for each sequence."""
        plan, world, verdicts = self._plan, World(), []
        async with self._installed(world, "agent", plan.is_in_cluster) as installation:
            await self._at_rest(installation, time.monotonic() + plan.patience)
            for number, steps in enumerate(itertools.islice(sequences(plan.seed, plan.index), plan.count)):
                verdicts.append(await self._run_sequence(installation, world, steps, f"fresh{number}"))
                world = steps[-1].world
        return verdicts


def run(plan: Plan) -> list[Verdict]:
    """Runs a batch in this process."""
    with tempfile.TemporaryDirectory(prefix="tenants-") as folder:
        return asyncio.run(Batch(plan, Path(folder)).run())
