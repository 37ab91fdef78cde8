"""Measures all scenarios with one layout, on one agent and one Envoy."""

import asyncio
import contextlib
import json
import time
from dataclasses import dataclass
from pathlib import Path

from edits import admin, slots
from pairs import agent
from pairs.cases import Profile
from pairs.net import http1
from pairs.net.message import Message, response
from pairs.net.stream import Stream
from slot_cost import scenarios
from slot_cost.callgrind import Callgrind

# All scenarios together stay below the 2,000 requests after which the agent starts to sample the request log.
WARM_UP_REQUESTS = 50
REQUESTS = 400
LOGGED = "access_logs.open_telemetry_access_log.gateway_agent.logs_written"
FLUSH_SECONDS = 30


class MeasurementError(Exception):
    """The counts would not be those of the scenario."""


@dataclass(frozen=True)
class Cost:
    """The instructions for one request, and the slots of its listener."""

    instructions: float
    slots: int


async def _serve(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    with contextlib.closing(Stream(reader, writer)) as stream, contextlib.suppress(EOFError, OSError):
        while True:
            await http1.read_request(stream)
            http1.write_response(stream, response(200, body=b"pong"))


async def _send(stream: Stream, count: int) -> None:
    request = Message([(":method", "GET"), (":authority", scenarios.hostname(scenarios.MEASURED)), (":path", "/")])
    for _ in range(count):
        if (status := (await http1.exchange(stream, request)).get(":status")) != "200":
            raise MeasurementError(f"a request got the status {status}")


async def _instructions(callgrind: Callgrind, port: int) -> float:
    """The warm-up opens the connections to Envoy and to the backend, so the count omits them."""
    with contextlib.closing(Stream(*await asyncio.open_connection("127.0.0.1", port))) as stream:
        await _send(stream, WARM_UP_REQUESTS)
        await callgrind.reset()
        await _send(stream, REQUESTS)
        return await callgrind.instructions() / REQUESTS


async def _check_accepted(api: agent.Api) -> None:
    """A policy that is not accepted adds no filter."""
    for row in await api.status():
        if row["state"] == "broken":
            raise MeasurementError(f"{row['object']['kind']} {row['object']['name']} is broken: {row['why']}")


async def _check_complete_log(folder: Path) -> None:
    """Sampling would lower the cost of a request. Envoy counts the last entries when it flushes them."""
    sent = len(scenarios.SCENARIOS) * (WARM_UP_REQUESTS + REQUESTS)
    deadline = time.monotonic() + FLUSH_SECONDS
    while (logged := await admin.total(folder, LOGGED)) < sent:
        if time.monotonic() > deadline:
            raise MeasurementError(f"the request log has only {logged} entries for {sent} requests")
        await asyncio.sleep(agent.POLL_SECONDS)


async def measure(binary: Path, envoy: Path, folder: Path, with_slots: bool) -> list[Cost]:
    """The cost in each scenario."""
    (folder / "objects").mkdir()
    (folder / "objects/all.yaml").write_text("\n---\n".join(map(json.dumps, scenarios.objects())))
    callgrind, flags = Callgrind(envoy, folder), slots.runtime_flags(envoy, with_slots)
    with contextlib.closing(await asyncio.start_server(_serve, "127.0.0.1", scenarios.BACKEND_PORT)):
        async with agent.running(binary, callgrind.launcher, folder, Profile.COMPATIBLE, flags) as api:
            await api.until_loaded()
            await _check_accepted(api)
            slots_by_port = await admin.slots_by_port(folder)
            await callgrind.instrument(True)
            counts = {each.port: await _instructions(callgrind, each.port) for each in scenarios.SCENARIOS}
            await callgrind.instrument(False)
            await _check_complete_log(folder)
    return [Cost(count, slots_by_port[port]) for port, count in counts.items()]
