"""Serves all placements of one protection, and checks that each is enforced, or closed with a finding."""

import asyncio
import contextlib
import enum
import tempfile
import time
from collections import Counter
from dataclasses import dataclass
from pathlib import Path

from gateway_testing import agent, client, manifests
from gateway_testing.client import Client, Session
from gateway_testing.data import Json, Variables, substitute
from gateway_testing.machine import MOCK_PORTS, free_ports
from gateway_testing.mocks.servers import Servers
from gateway_testing.net import server
from gateway_testing.samples import observation
from protections import placements
from protections.credentials import CRASHING_WASM
from protections.placements import Placement, Protection, Target
from protections.rounds import READY_SECONDS, Round

CONCURRENT_PLACEMENTS = 24
WAITING_FOR_DOWNLOAD = "EGX-2212"
# The protection has no effect, has an error, or leaves out the listener.
NOT_ENFORCED = ("EGX-2218", "EGX-2211", "EGX-2239")


class Result(enum.Enum):
    """What became of a placement."""

    ENFORCED = "enforced"
    CLOSED = "closed with a finding"
    SKIPPED = "left to other traffic with a finding"
    FAILED = "failed"


@dataclass(frozen=True)
class Seen:
    """What one client got."""

    response: Json
    reached_backend: bool


class _Judge:
    """Sends the clients of the placements, and compares what they get with the agent's status."""

    def __init__(self, settings: Round, servers: Servers, variables: Variables, rows: list[Json]) -> None:
        self._settings, self._servers, self._variables, self._rows = settings, servers, variables, rows
        self._slots = asyncio.Semaphore(CONCURRENT_PLACEMENTS)
        self.results: Counter[Result] = Counter()
        self.errors: list[str] = []

    async def _send(
        self, placement: Placement, written: Json, key: str, keep: contextlib.ExitStack | None = None
    ) -> Seen:
        way = placement.way
        origin = f"{'https' if way.request.get('tls') else 'http'}://{way.host}"
        # CSRF protection ignores GET.
        request = substitute({"method": "POST"} | way.request | written, {**self._variables, "ORIGIN": origin})
        sender, key = Client(self._settings.certificates, way.host, placement.port), f"{placement.identifier}-{key}"
        response: Json = {"status": client.TIMEOUT}
        if way.protocol == "UDP":
            # A closed listener drops datagrams.
            with contextlib.suppress(TimeoutError):
                response = await asyncio.wait_for(sender.send(request, key), client.SHORT_PATIENCE)
        elif keep:
            session = Session(sender, request)
            keep.callback(session.close)
            response = {"status": (await session.send(key)).get(":status")}
        else:
            response = await sender.send(request, key)
        return Seen(response, bool(self._servers.received[key]))

    async def check_control(self, placement: Placement) -> None:
        """Without the protection, the client reaches the backend. Otherwise a refusal would show nothing."""
        deadline = time.monotonic() + READY_SECONDS
        while not (seen := await self._send(placement, placement.protection.refused, "control")).reached_backend:
            if time.monotonic() > deadline:
                self.errors.append(f"{placement}: the client got {seen.response['status']} without the protection")
                return
            await asyncio.sleep(0.2)

    async def check(self, placement: Placement) -> None:
        """The admitted client comes first, and uses up a limit."""
        protection = placement.protection
        async with self._slots:
            with contextlib.ExitStack() as stack:
                admitted = None
                if protection.admitted is not None:
                    keep = stack if protection.keeps_connection else None
                    admitted = await self._send(placement, protection.admitted, "admitted", keep)
                refused = await self._send(placement, protection.refused, "refused")
        result = self._result(placement, admitted, refused)
        self.results[result] += 1
        if result == Result.FAILED:
            what = "reached the backend" if refused.reached_backend else f"got {refused.response['status']}"
            said = {(row["state"], row.get("code")) for row in self._rows_of(placement)}
            self.errors.append(f"{placement}: the client that must be refused {what}, and status says {said}")

    def _rows_of(self, placement: Placement) -> list[Json]:
        """The rows that have to explain a placement: of the object with the protection, or with the missing Secret."""
        kinds = {"Gateway", "ListenerSet"} if placement.lacks_certificate else {placement.holder_kind}
        named = [row for row in self._rows if row["object"]["name"] == placement.identifier]
        return [row for row in named if row["object"]["kind"] in kinds]

    def _result(self, placement: Placement, admitted: Seen | None, refused: Seen) -> Result:
        rows = self._rows_of(placement)
        if refused.reached_backend:
            is_reported = any(row.get("code") in NOT_ENFORCED for row in rows)
            return Result.SKIPPED if placement.may_be_skipped and is_reported else Result.FAILED
        if admitted and admitted.reached_backend:
            return Result.ENFORCED
        if any(row["state"] == "broken" and row.get("code") for row in rows):
            return Result.CLOSED
        refusals = placement.protection.refusals
        is_refusal = any(observation.has_status(refused.response, status) for status in refusals)
        return Result.ENFORCED if is_refusal else Result.FAILED


async def _settled_rows(api: agent.Api) -> list[Json]:
    """The status, after all downloads have ended and each Envoy has the result."""
    deadline = time.monotonic() + agent.STARTUP_SECONDS
    while time.monotonic() < deadline:
        await api.until_loaded()
        if all(proxy["state"] == "current" for proxy in await api.proxies()):
            rows = await api.status(at_once=True)
            if all(row.get("code") != WAITING_FOR_DOWNLOAD for row in rows):
                await api.until_loaded()
                return rows
        await asyncio.sleep(agent.POLL_SECONDS)
    raise agent.LoadError("a policy still waits for a download, or an Envoy for its configuration")


async def _run(settings: Round, protection: Protection, folder: Path, first_port: int) -> _Judge:
    servers = Servers(settings.certificates)
    listener_port = first_port + MOCK_PORTS
    # Nothing listens on `DOWN`.
    own_ports = {"CRASHING": listener_port - 1, "DOWN": listener_port - 2}
    wasm_server = await server.start_fixed(own_ports["CRASHING"], body=CRASHING_WASM)
    async with servers.running(folder, first_port):
        variables = {**settings.variables, **servers.variables, **own_ports}
        placed = placements.place(protection, listener_port)
        manifests.write(folder, "all", placements.objects(placed, variables))
        flags = settings.runtime_flags
        async with agent.running(settings.agent, settings.envoy, folder, settings.profile, flags) as api:
            judge = _Judge(settings, servers, variables, await _settled_rows(api))
            controls = [item for item in placed if item.target == Target.NOTHING]
            if settings.follows_gateway_api:
                # Then a listener without its certificate keeps its hostname, also without a protection.
                controls = [item for item in controls if not item.lacks_certificate]
            await asyncio.gather(*(judge.check_control(item) for item in controls))
            await asyncio.gather(*(judge.check(item) for item in placed if item.target != Target.NOTHING))
    wasm_server.close()
    judge.errors += [f"Envoy rejected {rejection}" for rejection in agent.rejections(folder)[:5]]
    return judge


def run(settings: Round, protection: Protection) -> tuple[Counter[Result], list[str]]:
    """The number of placements with each result, and the errors."""
    ports = MOCK_PORTS + placements.port_count(protection)
    with tempfile.TemporaryDirectory(prefix="protections-") as folder, free_ports(ports) as first_port:
        try:
            judge = asyncio.run(_run(settings, protection, Path(folder), first_port))
        except agent.LoadError as error:
            return Counter(), [f"placements/{protection.name}: {error}", *agent.rejections(Path(folder))[:5]]
    return judge.results, sorted(judge.errors)
