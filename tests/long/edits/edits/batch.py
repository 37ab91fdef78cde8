"""Runs many edits at once, on one agent and one Envoy."""

import asyncio
import contextlib
import random
import re
import time
from argparse import Namespace
from collections.abc import Coroutine

from common import mocks, rest, standalone
from common.flags import AGENT
from common.installation import BROKEN, POLL_SECONDS
from common.mocks import Mocks
from common.rest import SETTLE_SECONDS
from common.standalone import Standalone
from common.suite import Batch
from common.traffic import Clients, Progress
from common.verdict import Result, Verdict
from edits import files, generator, limits, neighbor_backend, neighbor_route, oracle
from edits.edit import HOST, STEPS, Edit, Place
from edits.neighbor import Neighbor
from gateway_testing import admin
from gateway_testing.agent import LoadError, Profile
from gateway_testing.client import Client
from gateway_testing.data import Json
from gateway_testing.net import server

# The ports of a batch, counted from the first.
NEIGHBOR_PORT = 0
MARKER_PORT = 1
FIRST_EDIT_PORT = 2

RESTART_EVERY = 3
AUTHORIZER_SECONDS = 0.25
# Idle connections send a request this long before Envoy may close them.
BEFORE_IDLE_END = 1.5
# The clients continue for this long after the last drain, while the agent removes what it had kept.
AFTER_DRAIN_END = 5
# The share of the request rate in that wait.
QUIET_SHARE = 0.1

# The agent is killed when one of these rises, or at the latest when the step is served.
KILL_POINTS = ("cluster_manager.cds.update_attempt", "listener_manager.lds.update_attempt", "http.*rds.*config_reload")
FILE_ERROR = re.compile(r" ERROR files: (.*)")


class _Run:
    """In some batches, the agent of the setup takes over in the middle of a change, from itself or an older one."""

    def __init__(
        self, options: Namespace, batch: Batch, installation: Standalone, mocks: Mocks, result: Result
    ) -> None:
        self.options, self.setup, self.result = options, batch.setup, result
        self.installation, self.mocks = installation, mocks
        self.folder = installation.folder
        self.progress = Progress(options.drain)
        self.marker = Place("marker", installation.first_port + MARKER_PORT, mocks.variables)
        self.edits: dict[int, Edit] = {}
        self.clients: dict[int, list[Clients]] = {}
        self.neighbors: dict[int, Neighbor] = {}
        self.neighbor_objects: list[Json] = []
        for port, number in enumerate(batch.numbers, installation.first_port + FIRST_EDIT_PORT):
            self._add_edit(number, Place(f"e{number % 10000:04}", port, mocks.variables))
        self.all_clients = [each for own in self.clients.values() for each in own]
        if options.upgrade_from:
            installation.binary = options.upgrade_from.resolve() / AGENT
        self.upgrades = installation.binary != self.setup.agent
        self.restarts = bool(options.upgrade_from) or batch.index % RESTART_EVERY == RESTART_EVERY - 1
        chance = random.Random(f"{options.seed} round {batch.index}")
        self.kill_step, self.kill_point = chance.randrange(1, STEPS), chance.choice(KILL_POINTS)
        if self.upgrades:
            # The changes that an older agent makes alone are not under test.
            self.kill_step = 1

    def _add_edit(self, number: int, place: Place) -> None:
        edit = generator.generate(self.options.seed, number, place, self.setup.plugin)
        if self.options.no_op:
            edit = Edit([edit.versions[1]] * STEPS, edit.probes)
        client = Client(self.mocks.certificates, HOST, place.port)
        self.edits[number] = edit
        self.clients[number] = [Clients(probe, client, self.mocks.servers, self.progress) for probe in edit.probes]
        if edit.versions[0].listener["protocol"] != "TCP":
            self.neighbors[number] = Neighbor(client, edit.versions[0], self.progress)
            self.neighbor_objects += neighbor_route.objects(edit, place, self.installation.first_port + NEIGHBOR_PORT)

    async def run(self) -> None:
        try:
            await asyncio.wait_for(self._start(), self.options.patience)
            await self._run_steps_beside_neighbors()
            self._check_envoy()
            self._check_files()
        except BROKEN as error:
            self.result.error = f"step {len(self.progress.written) - 1} failed: {error!r}"
            return
        finally:
            for clients in self.all_clients:
                clients.close()
            for neighbor in self.neighbors.values():
                neighbor.close()
        self._judge()

    def _judge(self) -> None:
        for number, own in self.clients.items():
            edit = self.edits[number]
            verdict = Verdict(number, f"{generator.kind_of(number).value}: {edit}")
            oracle.judge(edit, [each.exchanges for each in own], verdict)
            verdict.figures.counts["requests lost after a drain's end or GOAWAY"] = sum(each.ended for each in own)
            if neighbor := self.neighbors.get(number):
                limit = limits.of_edit(edit, bool(self.setup.slots), self.upgrades)
                oracle.judge_neighbor(neighbor.experience, limit, verdict)
            self.result.verdicts.append(verdict)

    async def _start(self) -> None:
        self._write(0)
        await self.installation.start_agent()
        major, minor = await self.installation.api.until_loaded()
        await self._until_at_rest(0)
        shared_clusters = await admin.shared_clusters(self.folder)
        self.result.notes += [f"Envoy {major}.{minor}", f"{shared_clusters} shared clusters"]
        if self.setup.profile is Profile.LEAN and not shared_clusters:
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
            await self._under_traffic(asyncio.wait_for(self._change(step), self.options.patience), self.options.rate)
            late.append(asyncio.create_task(self._wake(step - 1, self._idle_end(step - 1) - BEFORE_IDLE_END)))
            await asyncio.gather(self._wake(step - 1, time.monotonic()), self._sample(step))
            self.result.notes.append(f"step of {time.monotonic() - self.progress.written[step]:.1f} s")
        await self._under_traffic(asyncio.sleep(self.options.drain + AFTER_DRAIN_END), self.options.rate * QUIET_SHARE)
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

    def _idle_end(self, step: int) -> float:
        """Envoy 1.40 closes an idle connection of that step as early as 5 s after two thirds of the drain time."""
        drain: int = self.options.drain
        return self.progress.written[step + 1] + min(drain, drain * 2 / 3 + 5)

    async def _wake(self, step: int, at: float) -> None:
        await asyncio.sleep(at - time.monotonic())
        await asyncio.gather(*(each.wake(step) for each in self.all_clients))

    def _write(self, step: int) -> None:
        objects = files.of_step(list(self.edits.values()), self.neighbor_objects, self.marker, step)
        self.progress.written.append(self.installation.write(objects, f"step-{step}"))

    async def _change(self, step: int) -> None:
        # Requests already wait for an authorizer when the change begins.
        await asyncio.sleep(AUTHORIZER_SECONDS / 2)
        if self.restarts and step == self.kill_step:
            await self._write_and_restart(step)
        else:
            self._write(step)
        await self._until_at_rest(step)

    async def _write_and_restart(self, step: int) -> None:
        before = await admin.total(self.folder, self.kill_point)
        self._write(step)
        # Without --upgrade-late, an older agent sends nothing of the change.
        while self.options.upgrade_late or not self.options.upgrade_from:
            if await admin.total(self.folder, self.kill_point) > before or await self._is_served(step):
                break
            await asyncio.sleep(POLL_SECONDS)
        await self.installation.kill_agent()
        self.installation.binary = self.setup.agent
        await self.installation.start_agent()
        self.result.notes.append("agent upgraded" if self.upgrades else "agent restarted")

    async def _is_served(self, step: int) -> bool:
        seen = await Client(self.mocks.certificates, HOST, self.marker.port).send({}, "marker")
        return bool(seen.get("headers", {}).get(files.STEP_HEADER) == str(step))

    async def _until_at_rest(self, step: int) -> None:
        """Envoy serves the step, has acknowledged everything and warms nothing, twice in a row."""
        while not await self._is_served(step):
            await asyncio.sleep(POLL_SECONDS)
        await rest.until_settled(self._require_loaded, time.monotonic() + self.options.patience)
        self._check_envoy()
        self.progress.at_rest = step

    async def _require_loaded(self) -> None:
        await self.installation.api.until_loaded()
        await self.installation.require_warm()

    def _check_envoy(self) -> None:
        if rejections := self.installation.log.rejections():
            kind, message = rejections[0]
            raise LoadError(f"Envoy rejected a {kind}: {message}")
        if crashes := self.installation.log.crashes():
            raise LoadError(f"Envoy crashed: {crashes[0]}")

    def _check_files(self) -> None:
        """While the file has an error, the agent serves objects of earlier steps."""
        if error := FILE_ERROR.search((self.folder / "agent.log").read_text()):
            raise LoadError(f"the test wrote an invalid object: {error[1]}")


async def run(options: Namespace, batch: Batch, result: Result) -> None:
    """Runs the batch once."""
    ports = FIRST_EDIT_PORT + len(batch.numbers)
    async with (
        mocks.running(AUTHORIZER_SECONDS) as backends,
        standalone.prepared(batch.setup, "agent", ports, options.drain, patches=False) as installation,
    ):
        with contextlib.closing(await server.start(installation.first_port + NEIGHBOR_PORT, neighbor_backend.serve)):
            await _Run(options, batch, installation, backends, result).run()
