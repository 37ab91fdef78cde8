"""A standalone agent and its proxies."""

import asyncio
import contextlib
import os
import signal
import tempfile
from collections.abc import AsyncIterator
from dataclasses import dataclass
from pathlib import Path

from common.envoy_log import EnvoyLog
from common.installation import POLL_SECONDS, Disturbance, NotAtRestError
from gateway_testing import admin, agent, machine, manifests
from gateway_testing.agent import Agent, Api, LoadError, Profile
from gateway_testing.data import Json
from gateway_testing.net.stream import Stream

WARMING = "cluster_manager.warming_clusters|listener_manager.total_listeners_warming"


@dataclass(frozen=True)
class Setup:
    """What a batch runs on. If `slots` is None, the agent decides. `keep` gets the manifests and the logs."""

    agent: Path
    envoy: Path
    profile: Profile
    slots: bool | None
    keep: Path | None

    @property
    def plugin(self) -> Path:
        return self.agent.with_name("kubectl-gateway")

    def __str__(self) -> str:
        slots = {True: "slots on", False: "slots off", None: "default slots"}[self.slots]
        return f"{self.envoy.name}, {self.profile.value}, {slots}"


class Standalone:
    """An `Installation` whose files and state are in `folder`. The agent's guard process restarts a killed Envoy."""

    api: Api

    def __init__(self, setup: Setup, folder: Path, first_port: int, flags: list[str], patches: bool) -> None:
        self.folder = folder
        self.first_port = first_port
        self.log = EnvoyLog(folder)
        # The binary for the next start of the agent.
        self.binary = setup.agent
        runtime_flags = {} if setup.slots is None else agent.slot_flags(setup.envoy, setup.slots)
        self._agent = Agent(setup.envoy, folder, setup.profile, flags, runtime_flags, patches=patches)

    def write(self, objects: list[Json], record: str) -> float:
        """Replaces all objects, and returns the time just before. `--keep` copies the file `record`."""
        return manifests.write(self.folder, "all", objects, record)

    async def apply(self, objects: list[Json]) -> None:
        self.write(objects, "objects")

    async def start(self, objects: list[Json]) -> None:
        self.write(objects, "start")
        await self.start_agent()

    async def start_agent(self) -> None:
        """Returns when its API accepts a connection."""
        self.api = await self._agent.start(self.binary)

    async def kill_agent(self) -> None:
        """Envoy keeps serving."""
        await self._agent.stop(signal.SIGKILL)

    async def _kill_proxies(self) -> list[int]:
        processes = await admin.process_ids(self.folder)
        for process in processes:
            self.log.expect_exit()
            with contextlib.suppress(ProcessLookupError):
                os.kill(process, signal.SIGKILL)
        return processes

    async def kill(self, disturbance: Disturbance) -> None:
        if disturbance.kills_agent:
            await self.kill_agent()
        if disturbance.kills_envoy:
            await self._kill_proxies()
        if disturbance.kills_agent:
            await self.start_agent()

    async def restart_envoy(self) -> None:
        """Kills it, and returns when a new Envoy has an admin interface. That one may have no configuration yet."""
        killed = await self._kill_proxies()
        if not killed:
            raise LoadError("no Envoy is running")
        while set(await admin.process_ids(self.folder)) <= set(killed):
            await asyncio.sleep(POLL_SECONDS)

    async def pause_envoy(self, seconds: float) -> None:
        """Envoy neither serves nor acknowledges anything for this time."""
        process = await admin.process_id(self.folder)
        os.kill(process, signal.SIGSTOP)
        try:
            await asyncio.sleep(seconds)
        finally:
            os.kill(process, signal.SIGCONT)

    async def rows(self) -> list[Json]:
        try:
            return await self.api.status(at_once=True)
        except LoadError as error:
            # An agent that has just started has no translation yet.
            raise NotAtRestError(str(error)) from error

    async def proxies(self) -> list[Json]:
        return await self.api.proxies()

    async def require_at_rest(self) -> None:
        """Raises NotAtRestError unless the only Envoy has acknowledged everything, and is warm."""
        proxies = await self.proxies()
        if [proxy["state"] for proxy in proxies] != ["current"]:
            raise NotAtRestError(f"the proxies are {[(proxy['state'], proxy.get('why')) for proxy in proxies]}")
        await self.require_warm()

    async def require_warm(self) -> None:
        """Raises NotAtRestError while Envoy starts, or warms a cluster or a listener."""
        if not await admin.is_ready(self.folder) or await admin.total(self.folder, WARMING):
            raise NotAtRestError("Envoy is starting or warming")

    async def connect(self, port: int) -> Stream:
        return Stream(*await asyncio.open_connection("127.0.0.1", port))

    async def stop(self) -> None:
        """Stops the agent and its proxies."""
        await self._agent.stop()


@contextlib.asynccontextmanager
async def prepared(
    setup: Setup, name: str, ports: int, drain_seconds: int = 1, patches: bool = True
) -> AsyncIterator[Standalone]:
    """An installation with that many free ports. The caller starts it, and it stops at the end."""
    with tempfile.TemporaryDirectory(prefix="edits-") as folder, machine.free_ports(1 + ports) as wasm_port:
        flags = [f"--drain-timeout={drain_seconds}", f"--wasm-address=127.0.0.1:{wasm_port}"]
        installation = Standalone(setup, Path(folder), wasm_port + 1, flags, patches)
        try:
            yield installation
        finally:
            await installation.stop()
            if setup.keep:
                agent.keep_files(installation.folder, setup.keep / name)
