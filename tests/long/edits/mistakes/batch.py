"""Runs rounds one after another, on one agent and one Envoy."""

import asyncio
import signal
import tempfile
import time
from collections.abc import Callable
from dataclasses import dataclass, field
from pathlib import Path

from edits import model
from edits.edit import GATEWAY
from edits.rounds import SETTLE_SECONDS, STEP_SECONDS, WARMING
from edits.traffic import Clients, Exchange, Progress, Sender
from gateway_testing import admin, agent, manifests
from gateway_testing.agent import Agent, Api, LoadError, Profile
from gateway_testing.client import Client
from gateway_testing.data import Json
from gateway_testing.machine import free_ports
from gateway_testing.mocks import credentials, services
from gateway_testing.mocks.servers import SERVICES, Servers
from mistakes import catalogue, scene
from mistakes.catalogue import Closes
from mistakes.proxy import Proxy
from mistakes.scene import TARGETS, Key, Scene, Target
from mistakes.script import Disturbance, Moment, Round, Team
from mistakes.verdict import Step, Timeline, Verdict, judge

BACKENDS = model.SERVERS + model.MIRRORS
# The ports of a batch, counted from the first port of the mocks.
WASM_PORT = len(BACKENDS + SERVICES)
FIRST_LISTENER_PORT = WASM_PORT + 1
PORTS = FIRST_LISTENER_PORT + scene.PORTS

DRAIN_SECONDS = 2
POLL_SECONDS = 0.05
STATUS_SECONDS = 0.25
# A row that is broken in one of these layers is about the object itself. Later layers can lag during a change.
OWN_LAYERS = ("attachment", "IR")
BROKEN = (LoadError, EOFError, OSError, asyncio.TimeoutError)


@dataclass(frozen=True)
class Plan:
    """The rounds of one agent."""

    index: int
    rounds: list[Round]
    agent: Path
    envoy: Path
    slots: bool
    rate: int
    patience: float
    keep: Path | None


@dataclass
class Result:
    """One verdict for each round of the plan."""

    verdicts: list[Verdict] = field(default_factory=list)
    envoy: str = "unknown"


class _Batch:
    """What the rounds share."""

    api: Api

    def __init__(self, plan: Plan, folder: Path, first_port: int, servers: Servers, values: dict[str, str]) -> None:
        self.plan, self.folder, self.servers = plan, folder, servers
        self.scene = Scene(first_port + FIRST_LISTENER_PORT, {**values, **servers.variables})
        self.proxy = Proxy(folder)
        flags = [f"--drain-timeout={DRAIN_SECONDS}", f"--wasm-address=127.0.0.1:{first_port + WASM_PORT}"]
        runtime_flags = agent.slot_flags(plan.envoy, plan.slots)
        self.agent = Agent(plan.envoy, folder, Profile.COMPATIBLE, flags, runtime_flags, patches=True)

    def write(self, name: str, teams: dict[str, Team], entries: dict[str, Json]) -> None:
        manifests.write(self.folder, "all", self.scene.all_objects(teams, entries), record=name)

    async def is_quiet(self) -> bool:
        """Whether Envoy has acknowledged everything, and warms nothing."""
        states = [proxy["state"] for proxy in await self.api.proxies()]
        return states == ["current"] and not await admin.total(self.folder, WARMING)

    async def run(self, rounds: list[Round], result: Result) -> None:
        """Adds a verdict for each round, and ends with the first one that the agent does not recover from."""
        self.write("start", rounds[0].before, {})
        verdict = Verdict(rounds[0])
        try:
            self.api = await self.agent.start(self.plan.agent)
            result.envoy = ".".join(map(str, await self.api.until_loaded()))
            for each in rounds:
                verdict = Verdict(each)
                await _Round(self, verdict).run()
                result.verdicts.append(verdict)
        except BROKEN as error:
            verdict.not_judged.append(repr(error))
            result.verdicts.append(verdict)
        finally:
            await self.agent.stop()


class _Round:
    """Its times are counted from the write, or from the end of a disturbance that came before the result."""

    def __init__(self, batch: _Batch, verdict: Verdict) -> None:
        self.batch, self.verdict, self.script = batch, verdict, verdict.round
        self.progress = Progress(DRAIN_SECONDS)
        self.timeline = Timeline(self.progress)
        self.disturbed_until = 0.0
        self.clients: dict[Target, Clients] = {}
        for target in TARGETS:
            offset, host = scene.LISTENERS[target.listener]
            client = Client(batch.folder, host, batch.scene.first_port + offset)
            self.clients[target] = Clients(target.probe(batch.scene.variables), client, batch.servers, self.progress)
        self.entries = {
            author: batch.scene.entry(author, mistake, self.script.number)
            for author, mistake in self.script.mistakes.items()
        }
        self.culprits = {author: batch.scene.culprits(author, entry) for author, entry in self.entries.items()}
        self.closed_targets = [target for target in TARGETS if target.is_closed_by(self.script.mistakes)]
        # When the status first reported each author's mistake.
        self.reported: dict[str, float] = {}

    async def run(self) -> None:
        self.batch.proxy.begin_round()
        steps = asyncio.create_task(self._run_steps())
        try:
            interval = len(TARGETS) / self.batch.plan.rate
            await asyncio.gather(*(each.keep_busy(interval, steps) for each in self.clients.values()))
            await steps
        finally:
            self.verdict.crashes = self.batch.proxy.crashes()
            self._check_rejections()
            for clients in self.clients.values():
                clients.close()
        for target, clients in self.clients.items():
            judge(target, clients.exchanges, self.timeline, self.verdict)
        self.batch.servers.received.clear()
        self.batch.servers.replies.clear()

    async def _run_steps(self) -> None:
        # The manifests are those that the previous round has left.
        self.progress.written.append(time.monotonic())
        self.timeline.steps.append(Step(mistaken=False, edited=False))
        await self._sample()
        await self._live_with_mistakes()
        self._write(Step(mistaken=False, edited=True))
        if missing := await self._until_at_rest():
            raise LoadError(f"after the removal of the mistake, {missing}")
        await self._sample()

    async def _live_with_mistakes(self) -> None:
        script = self.script
        edit = script.edit_moment if script.edit else Moment.WITH
        disturbance = script.disturbance_moment if script.disturbance else None

        def write_mistakes() -> None:
            self._write(Step(mistaken=True, edited=edit is Moment.WITH))

        def write_edit() -> None:
            self._write(Step(mistaken=True, edited=True))

        await self._act(write_mistakes, disturbance is Moment.WITH)
        if Moment.DURING in (edit, disturbance):
            await asyncio.sleep(script.delay_seconds)
            await self._act(write_edit if edit is Moment.DURING else None, disturbance is Moment.DURING)
        await self._rest_with_mistakes()
        if Moment.AFTER in (edit, disturbance):
            await self._act(write_edit if edit is Moment.AFTER else None, disturbance is Moment.AFTER)
            await self._rest_with_mistakes()

    async def _act(self, write: Callable[[], None] | None, disturb: bool) -> None:
        """A write that comes with a disturbance happens after the signal."""
        tasks = []
        if disturb:
            tasks.append(asyncio.create_task(asyncio.wait_for(self._disturb(), STEP_SECONDS)))
            await asyncio.sleep(POLL_SECONDS)
        if write:
            write()
        await asyncio.gather(*tasks)

    async def _disturb(self) -> None:
        batch, disturbance = self.batch, self.script.disturbance
        if disturbance is Disturbance.PAUSE:
            await batch.proxy.pause(self.script.pause_seconds)
        if disturbance in (Disturbance.AGENT, Disturbance.BOTH):
            await batch.agent.stop(signal.SIGKILL)
        if disturbance in (Disturbance.ENVOY, Disturbance.BOTH):
            self.timeline.killed = time.monotonic()
            await batch.proxy.restart()
            self.timeline.restarted = time.monotonic()
        if disturbance in (Disturbance.AGENT, Disturbance.BOTH):
            await asyncio.sleep(2 * POLL_SECONDS)
            batch.api = await batch.agent.start(batch.plan.agent)
        self.disturbed_until = time.monotonic()

    def _write(self, step: Step) -> None:
        name = f"round-{self.script.number}-step-{len(self.timeline.steps)}"
        self.batch.write(name, self._teams(step), self.entries if step.mistaken else {})
        self.progress.written.append(time.monotonic())
        self.timeline.steps.append(step)

    def _teams(self, step: Step) -> dict[str, Team]:
        return self.script.after if step.edited else self.script.before

    async def _sample(self) -> None:
        for clients in self.clients.values():
            clients.close()
        await asyncio.gather(*(each.sample(1) for each in self.clients.values()))

    async def _rest_with_mistakes(self) -> None:
        missing = await self._until_at_rest()
        self._record_times()
        if missing:
            self.verdict.late.append(f"after {self.batch.plan.patience:.0f} s, {missing}")
        else:
            await self._read_statuses(at_rest=True)
            await self._sample()

    async def _until_at_rest(self) -> str:
        """Waits until nothing is missing twice in a row. Returns what is still missing when the patience ends."""
        deadline, was_complete = time.monotonic() + self.batch.plan.patience, False
        while True:
            missing = await self._missing()
            if was_complete and not missing:
                self.progress.at_rest = len(self.timeline.steps) - 1
                return ""
            if missing and time.monotonic() > deadline:
                return missing
            was_complete = not missing
            await asyncio.sleep(SETTLE_SECONDS if was_complete else STATUS_SECONDS)

    async def _missing(self) -> str:
        """What shows that the latest step is not at rest."""
        number = len(self.timeline.steps) - 1
        step, missing = self.timeline.steps[number], []
        if step.mistaken:
            try:
                unreported = await self._read_statuses(at_rest=False)
            except LoadError as error:
                # An agent that has just started has no translation yet.
                return str(error)
            missing += [f"no status reports {self.script.mistakes[author].name}" for author in unreported]
        since = max(self.progress.written[number], self.disturbed_until)
        for target, clients in self.clients.items():
            fresh = [each for each in clients.exchanges if each.sender is Sender.NEW]
            if not fresh or self.timeline.time_of(fresh[-1]) < since:
                missing.append(f"{target} has no response")
            elif not self._is_as_written(target, fresh[-1], step):
                missing.append(f"{target} gets {fresh[-1].reply.get(':status')}, which is not as written")
        if not missing and not await self.batch.is_quiet():
            missing.append(f"the proxy is not current: {await self.batch.api.proxies()}")
        return "; ".join(missing)

    def _is_as_written(self, target: Target, exchange: Exchange, step: Step) -> bool:
        if step.mistaken and target in self.closed_targets:
            if target.shows_closed(exchange, self.script.mistakes):
                return True
            if not target.is_always_refused:
                return False
        return target.shows(exchange, self._teams(step))

    async def _read_statuses(self, at_rest: bool) -> list[str]:
        """Records the innocent objects that are broken. Returns the authors whose mistake no status reports."""
        broken: set[Key] = set()
        affected = self._affected()
        for row in await self.batch.api.status(at_once=True):
            key = (row["object"]["kind"], row["object"].get("namespace", ""), row["object"]["name"])
            if row["state"] == "broken" and (at_rest or row["layer"] in OWN_LAYERS):
                broken.add(key)
                if key not in affected:
                    self.verdict.blamed.setdefault(key, f"{row['code']}: {row.get('why', '')[:200]}")
        for author, culprits in self.culprits.items():
            if culprits & broken:
                self.reported.setdefault(author, time.monotonic())
        return [author for author, culprits in self.culprits.items() if not culprits & broken]

    def _affected(self) -> set[Key]:
        """The culprits, and what may be reported as broken because of them."""
        keys: set[Key] = set()
        for author, mistake in self.script.mistakes.items():
            keys |= self.culprits[author]
            if mistake.closes is not Closes.NOTHING:
                keys.add(("HTTPRoute", author, "web"))
            if mistake.closes in (Closes.LISTENER, Closes.HANDSHAKES):
                keys.add(("Gateway", "default", GATEWAY))
        return keys

    def _first_time(self, target: Target, number: int) -> float | None:
        """When a response first showed the step `number`."""
        for exchange in self.clients[target].exchanges:
            if exchange.steps[-1] >= number and self._is_as_written(target, exchange, self.timeline.steps[number]):
                return self.timeline.time_of(exchange)
        return None

    def _seconds(self, number: int, times: list[float | None]) -> float | None:
        known = [each for each in times if each is not None]
        if len(known) < len(times):
            return None
        start = self.progress.written[number]
        return max(known) - (max(start, self.disturbed_until) if self.disturbed_until < max(known) else start)

    def _record_times(self) -> None:
        """A mistake that closes no rule counts as closed when its status reports it."""
        if self.verdict.closed_seconds is None:
            times = [self._first_time(target, 1) for target in self.closed_targets]
            for author, mistake in self.script.mistakes.items():
                if mistake.closes is Closes.NOTHING:
                    times.append(self.reported.get(author))
            self.verdict.closed_seconds = self._seconds(1, times)
        edited = Step(mistaken=True, edited=True)
        if self.script.edit and edited in self.timeline.steps and self.verdict.served_seconds is None:
            number = self.timeline.steps.index(edited)
            times = [self._first_time(target, number) for target in TARGETS if target.path == scene.EDITED_PATH]
            self.verdict.served_seconds = self._seconds(number, times)

    def _check_rejections(self) -> None:
        rejections = self.batch.proxy.rejections()
        for author, mistake in self.script.mistakes.items():
            message = self.entries[author]["message"]
            self.verdict.rejected[mistake.name] = {kind for kind, text in rejections if message in text}
            if not self.verdict.rejected[mistake.name]:
                self.verdict.not_judged.append(f"Envoy logged no NACK with {message!r} for {mistake.name}")


async def _run(plan: Plan, rounds: list[Round], folder: Path, first_port: int, result: Result) -> None:
    values = credentials.generate(folder) | services.variables()
    values |= catalogue.unreadable_certificates(values)
    servers = Servers(folder, BACKENDS)
    async with servers.running(folder, first_port):
        await _Batch(plan, folder, first_port, servers, values).run(rounds, result)


def run(plan: Plan) -> Result:
    """Runs each round once. After a round that leaves the agent broken, a new agent runs the others."""
    result = Result()
    while rounds := plan.rounds[len(result.verdicts) :]:
        with tempfile.TemporaryDirectory(prefix="mistakes-") as name, free_ports(PORTS) as port:
            folder = Path(name)
            asyncio.run(_run(plan, rounds, folder, port, result))
            if plan.keep:
                agent.keep_files(folder, plan.keep / f"from-round-{rounds[0].number}")
    return result
