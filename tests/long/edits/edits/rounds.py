"""Runs many edits at once, on one agent and one Envoy."""

import asyncio
import contextlib
import random
import re
import signal
import tempfile
import time
from collections.abc import Coroutine
from dataclasses import dataclass, field
from pathlib import Path

from edits import files, generator, limits, model, neighbor_backend, neighbor_route, oracle
from edits.drains import DrainVerdict
from edits.edit import HOST, STEPS, Edit, Place
from edits.neighbor import Neighbor
from edits.oracle import Verdict
from edits.traffic import Clients, Progress
from gateway_testing import admin, agent, manifests
from gateway_testing.agent import Agent, Api, LoadError, Profile
from gateway_testing.client import Client
from gateway_testing.data import Json
from gateway_testing.machine import free_ports
from gateway_testing.mocks import credentials, services
from gateway_testing.mocks.servers import SERVICES, Servers
from gateway_testing.net import server

BACKENDS = model.SERVERS + model.MIRRORS
# The ports of a round, counted from the first port of the mocks.
WASM_PORT = len(BACKENDS + SERVICES)
NEIGHBOR_PORT = WASM_PORT + 1
MARKER_PORT = NEIGHBOR_PORT + 1
FIRST_EDIT_PORT = MARKER_PORT + 1

AUTHORIZER_SECONDS = 0.25
POLL_SECONDS = 0.05
STEP_SECONDS = 120
# Envoy's worker applies an update after the main thread has acknowledged it, and a mirror gets its request late.
SETTLE_SECONDS = 0.3
# Idle connections send a request this long before their drain can end.
BEFORE_DRAIN_END = 1.5
# The clients continue for this long after the last drain, while the agent removes what it had kept.
AFTER_DRAIN_END = 5
# The share of the request rate in that wait.
QUIET_SHARE = 0.1

CRASH = re.compile(r"\[critical\]\[backtrace\] \S+ (.*)")
WARMING = "cluster_manager.warming_clusters|listener_manager.total_listeners_warming"
# The agent is killed when one of these rises, or at the latest when the step is served.
KILL_POINTS = ("cluster_manager.cds.update_attempt", "listener_manager.lds.update_attempt", "http.*rds.*config_reload")


@dataclass(frozen=True)
class Plan:
    """One round. If there is a `next_agent`, it takes over in the middle of a change.

    With `kill_early`, the first agent has sent nothing of that change.
    """

    index: int
    seed: int
    numbers: list[int]
    profile: Profile
    slots: bool
    envoy: Path
    agent: Path
    next_agent: Path | None
    kill_early: bool
    drain_seconds: int
    rate: int
    no_op: bool
    keep: Path | None

    @property
    def upgrades(self) -> bool:
        """Whether another binary takes over."""
        return self.next_agent not in (None, self.agent)


@dataclass
class Result:
    """The verdicts by the number of the edit. After an `error`, no edit is judged."""

    verdicts: dict[int, Verdict] = field(default_factory=dict)
    drains: dict[int, DrainVerdict] = field(default_factory=dict)
    envoy: str = "unknown"
    shared_clusters: int = 0
    step_seconds: list[float] = field(default_factory=list)
    error: str = ""


class _Round:
    api: Api

    def __init__(self, plan: Plan, folder: Path, first_port: int, servers: Servers, values: dict[str, str]) -> None:
        self.plan, self.folder = plan, folder
        self.progress, self.result = Progress(plan.drain_seconds), Result()
        self.marker = Place("marker", first_port + MARKER_PORT, {**values, **servers.variables})
        self.edits: dict[int, Edit] = {}
        self.clients: dict[int, list[Clients]] = {}
        self.neighbors: dict[int, Neighbor] = {}
        self.neighbor_objects: list[Json] = []
        for port, number in enumerate(plan.numbers, first_port + FIRST_EDIT_PORT):
            place = Place(f"e{number % 10000:04}", port, self.marker.variables)
            self._add_edit(number, place, servers, first_port + NEIGHBOR_PORT)
        self.all_clients = [each for own in self.clients.values() for each in own]
        flags = [f"--drain-timeout={plan.drain_seconds}", f"--wasm-address=127.0.0.1:{first_port + WASM_PORT}"]
        self.agent = Agent(plan.envoy, folder, plan.profile, flags, agent.slot_flags(plan.envoy, plan.slots))
        chance = random.Random(f"{plan.seed} round {plan.index}")
        self.kill_step, self.kill_point = chance.randrange(1, STEPS), chance.choice(KILL_POINTS)
        if plan.upgrades:
            # The changes that an older agent makes alone are not under test.
            self.kill_step = 1

    def _add_edit(self, number: int, place: Place, servers: Servers, neighbor_port: int) -> None:
        edit = generator.generate(self.plan.seed, number, place)
        if self.plan.no_op:
            edit = Edit([edit.versions[1]] * STEPS, edit.probes)
        client = Client(self.folder, HOST, place.port)
        self.edits[number] = edit
        self.clients[number] = [Clients(probe, client, servers, self.progress) for probe in edit.probes]
        if edit.versions[0].listener["protocol"] != "TCP":
            self.neighbors[number] = Neighbor(client, edit.versions[0], self.progress)
            self.neighbor_objects += neighbor_route.objects(edit, place, neighbor_port)

    async def run(self) -> Result:
        try:
            await asyncio.wait_for(self._start(), STEP_SECONDS)
            await self._run_steps_beside_neighbors()
            self._check_envoy()
        except (LoadError, EOFError, OSError, asyncio.TimeoutError) as error:
            self.result.error = f"step {len(self.progress.written) - 1} failed: {error!r}"
            return self.result
        finally:
            for clients in self.all_clients:
                clients.close()
            for neighbor in self.neighbors.values():
                neighbor.close()
            await self.agent.stop()
        self._judge()
        return self.result

    def _judge(self) -> None:
        for number, own in self.clients.items():
            verdict = self.result.verdicts[number] = oracle.judge(self.edits[number], [each.exchanges for each in own])
            verdict.requests["not judged, after the end of a drain or GOAWAY"] = sum(each.ended for each in own)
        for number, neighbor in self.neighbors.items():
            limit = limits.of_edit(self.edits[number], self.plan.slots, self.plan.upgrades)
            self.result.drains[number] = DrainVerdict(neighbor.experience, limit)

    async def _start(self) -> None:
        self._write(0)
        self.api = await self.agent.start(self.plan.agent)
        self.result.envoy = ".".join(map(str, await self.api.until_loaded()))
        await self._until_at_rest(0)
        self.result.shared_clusters = await admin.shared_clusters(self.folder)
        if self.plan.profile is Profile.LEAN and not self.result.shared_clusters:
            raise LoadError("the lean profile shares no cluster")

    async def _run_steps_beside_neighbors(self) -> None:
        await asyncio.gather(*(each.open() for each in self.neighbors.values()))
        steps = asyncio.create_task(self._run_steps())
        await asyncio.gather(*(each.hold(steps) for each in self.neighbors.values()))
        await steps

    async def _run_steps(self) -> None:
        await self._sample(0)
        late = []
        for step in range(1, STEPS):
            await self._under_traffic(asyncio.wait_for(self._change(step), STEP_SECONDS), self.plan.rate)
            late.append(asyncio.create_task(self._wake(step - 1, self.progress.drain_end(step - 1) - BEFORE_DRAIN_END)))
            await asyncio.gather(self._wake(step - 1, time.monotonic()), self._sample(step))
            self.result.step_seconds.append(time.monotonic() - self.progress.written[step])
        await self._under_traffic(
            asyncio.sleep(self.plan.drain_seconds + AFTER_DRAIN_END), self.plan.rate * QUIET_SHARE
        )
        await asyncio.gather(*late, self._wake(STEPS - 1, time.monotonic()))
        await asyncio.sleep(SETTLE_SECONDS)

    async def _under_traffic(self, work: Coroutine[None, None, None], rate: float) -> None:
        task = asyncio.create_task(work)
        await asyncio.gather(*(each.keep_busy(len(self.all_clients) / rate, task) for each in self.all_clients))
        await task

    async def _sample(self, step: int) -> None:
        samples = []
        for number, edit in self.edits.items():
            for clients, spread in zip(self.clients[number], edit.versions[step].spread, strict=True):
                samples.append(clients.sample(spread if edit.first_step(step) == step else 1))
        await asyncio.gather(*samples)

    async def _wake(self, step: int, at: float) -> None:
        await asyncio.sleep(at - time.monotonic())
        await asyncio.gather(*(each.wake(step) for each in self.all_clients))

    def _write(self, step: int) -> None:
        objects = files.of_step(list(self.edits.values()), self.neighbor_objects, self.marker, step)
        self.progress.written.append(manifests.write(self.folder, "all", objects, record=f"step-{step}"))

    async def _change(self, step: int) -> None:
        # Requests already wait for an authorizer when the change begins.
        await asyncio.sleep(AUTHORIZER_SECONDS / 2)
        if self.plan.next_agent and step == self.kill_step:
            await self._write_and_restart(step, self.plan.next_agent)
        else:
            self._write(step)
        await self._until_at_rest(step)

    async def _write_and_restart(self, step: int, binary: Path) -> None:
        before = await admin.total(self.folder, self.kill_point)
        self._write(step)
        while not self.plan.kill_early:
            if await admin.total(self.folder, self.kill_point) > before or await self._is_served(step):
                break
            await asyncio.sleep(POLL_SECONDS)
        await self.agent.stop(signal.SIGKILL)
        self.api = await self.agent.start(binary)

    async def _is_served(self, step: int) -> bool:
        seen = await Client(self.folder, HOST, self.marker.port).send({}, "marker")
        return bool(seen.get("headers", {}).get(files.STEP_HEADER) == str(step))

    async def _until_at_rest(self, step: int) -> None:
        """Envoy serves the step, has acknowledged everything and warms nothing, twice in a row."""
        while not await self._is_served(step):
            await asyncio.sleep(POLL_SECONDS)
        was_quiet = False
        while True:
            await self.api.until_loaded()
            quiet = not await admin.total(self.folder, WARMING)
            if quiet and was_quiet:
                break
            was_quiet = quiet
            await asyncio.sleep(SETTLE_SECONDS)
        self._check_envoy()
        self.progress.at_rest = step

    def _check_envoy(self) -> None:
        if rejections := agent.rejections(self.folder):
            raise LoadError(f"Envoy rejected a resource: {rejections[0]}")
        for log in self.folder.glob("state/fleets/*/*/envoy.log"):
            if crash := CRASH.search(log.read_text(errors="replace")):
                raise LoadError(f"Envoy crashed: {crash[1]}")


async def _run(plan: Plan, folder: Path, first_port: int) -> Result:
    values = credentials.generate(folder) | services.variables()
    servers = Servers(folder, BACKENDS, AUTHORIZER_SECONDS)
    async with servers.running(folder, first_port):
        with contextlib.closing(await server.start(first_port + NEIGHBOR_PORT, neighbor_backend.serve)):
            return await _Round(plan, folder, first_port, servers, values).run()


def run(plan: Plan) -> Result:
    """Runs the round once."""
    with tempfile.TemporaryDirectory(prefix="edits-") as name, free_ports(FIRST_EDIT_PORT + len(plan.numbers)) as port:
        folder = Path(name)
        result = asyncio.run(_run(plan, folder, port))
        if plan.keep:
            agent.keep_files(folder, plan.keep / f"round-{plan.index}")
    return result
