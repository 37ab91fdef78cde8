"""Serves all variants with one agent, and sends their clients."""

import asyncio
import contextlib
import json
import tempfile
import time
from dataclasses import dataclass
from pathlib import Path

from gateway_testing import agent, manifests
from gateway_testing.agent import Profile
from gateway_testing.client import Client
from gateway_testing.data import Json, Variables, substitute
from gateway_testing.machine import MOCK_PORTS, free_ports
from gateway_testing.mocks.servers import Servers
from gateway_testing.net import http1, server
from gateway_testing.net.stream import Stream
from gateway_testing.samples import observation
from gateway_testing.samples.features import Step
from protections import variants
from protections.credentials import CRASHING_WASM
from protections.variants import Placed, Variant

CONCURRENT_VARIANTS = 12
# How long a route may wait for a download or a listener.
READY_SECONDS = 30
NOT_READY = (500, 503, "closed")


@dataclass(frozen=True)
class Round:
    """One agent, with one version of Envoy."""

    agent: Path
    envoy: Path
    slots: bool
    profile: Profile
    certificates: Path
    variables: Variables
    follows_gateway_api: bool = False

    @property
    def runtime_flags(self) -> dict[str, bool]:
        return {"FilterSlots": self.slots, "FollowGatewayAPI": self.follows_gateway_api}

    def __str__(self) -> str:
        setting = ", FollowGatewayAPI" if self.follows_gateway_api else ""
        return f"{self.envoy.name} {'with' if self.slots else 'without'} filter slots, {self.profile.value}{setting}"


async def _hold_connection(client: Client, stack: contextlib.ExitStack) -> None:
    """Keeps a connection open that has had a response. Envoy may still count the previous one."""
    for attempts_left in reversed(range(50)):
        stream = Stream(*await asyncio.open_connection("127.0.0.1", client.port))
        stack.callback(stream.close)
        try:
            await http1.exchange(stream, client.message({}, "held"))
            return
        except EOFError, OSError:
            if not attempts_left:
                raise
            await asyncio.sleep(0.1)


class _Clients:
    """Sends the clients of the variants, and collects what went wrong."""

    def __init__(self, settings: Round, servers: Servers, variables: Variables) -> None:
        self._settings, self._servers, self._variables = settings, servers, variables
        self._slots = asyncio.Semaphore(CONCURRENT_VARIANTS)
        self.sent = 0
        self.errors: list[str] = []

    async def send_all(self, placed: Placed) -> None:
        """The admitted clients come first. They show that the variant is served, and use up its rate limit."""
        variant = placed.variant
        async with self._slots:
            for backend, requests in (("main", variant.admitted), ("second", variant.admitted_by_second)):
                for request in requests:
                    await self._send(placed, request, {"status": 200, "backend": {"server": backend}})
            for status, requests in variant.refused.items():
                for request in requests:
                    await self._send(placed, request, {"status": status, "backend": None})

    async def _send(self, placed: Placed, written: Json, expect: Json) -> None:
        request = substitute(placed.variant.needs | written, {**self._variables, "HOST": placed.host})
        expect = expect | request.pop("expect", {})
        client = Client(self._settings.certificates, placed.host, placed.port)
        deadline = time.monotonic() + READY_SECONDS
        with contextlib.ExitStack() as stack:
            if request.get("besideConnection"):
                await _hold_connection(client, stack)
            while True:
                seen = await observation.observe(Step(), request, expect, client, self._servers, "")
                # A request that reached a backend is never sent again.
                is_waiting = seen["status"] in NOT_READY and seen["status"] != expect["status"] and not seen["backend"]
                if not is_waiting or time.monotonic() > deadline:
                    break
                await asyncio.sleep(0.2)
        self.sent += 1
        if wrong := observation.mismatches(expect, seen):
            self.errors.append(f"{placed.variant.name}: {json.dumps(written)}: {'; '.join(wrong)}")


async def _run(settings: Round, selected: list[Variant], folder: Path, first_port: int) -> _Clients:
    servers = Servers(settings.certificates)
    shared_port = first_port + MOCK_PORTS
    # Nothing listens on `DOWN`.
    own_ports = {"CRASHING": shared_port - 1, "DOWN": shared_port - 2}
    wasm_server = await server.start_fixed(own_ports["CRASHING"], body=CRASHING_WASM)
    async with servers.running(folder, first_port):
        variables = {**settings.variables, **servers.variables, **own_ports}
        all_placed = variants.place(selected, shared_port)
        manifests.write(folder, "all", variants.objects(all_placed, variables))

        clients = _Clients(settings, servers, variables)
        flags = settings.runtime_flags
        async with agent.running(settings.agent, settings.envoy, folder, settings.profile, flags) as api:
            version = await api.until_loaded()
            supported = [placed for placed in all_placed if version >= placed.variant.since]
            await asyncio.gather(*map(clients.send_all, supported))
    wasm_server.close()
    clients.errors += [f"Envoy rejected {rejection}" for rejection in agent.rejections(folder)[:5]]
    return clients


def run(settings: Round, selected: list[Variant]) -> tuple[int, list[str]]:
    """The number of clients, and the errors."""
    ports = MOCK_PORTS + 1 + sum(variant.has_own_port for variant in selected)
    with tempfile.TemporaryDirectory(prefix="protections-") as folder, free_ports(ports) as first_port:
        try:
            clients = asyncio.run(_run(settings, selected, Path(folder), first_port))
        except agent.LoadError as error:
            return 0, [str(error), *agent.rejections(Path(folder))[:5]]
    return clients.sent, sorted(clients.errors)
