"""Measures all scenarios with both layouts. Each layout has one agent and one Envoy."""

import asyncio
import contextlib
import tempfile
import time
from collections.abc import AsyncIterator
from dataclasses import dataclass
from pathlib import Path

from gateway_testing import admin, agent, manifests
from gateway_testing.agent import Profile
from gateway_testing.net import http1, server
from gateway_testing.net.message import request
from gateway_testing.net.stream import Stream
from slot_cost import scenarios
from slot_cost.callgrind import Callgrind

# All scenarios together stay below the 2,000 requests after which the agent starts to sample the request log.
WARM_UP_REQUESTS = 50
REQUESTS = 400
LOGGED = "access_logs.open_telemetry_access_log.gateway_agent.logs_written"
FLUSH_SECONDS = 30
FIRST_PORT_WITHOUT_SLOTS, FIRST_PORT_WITH_SLOTS = 20100, 20200


class MeasurementError(Exception):
    """The counts would not be those of the scenario."""


@dataclass(frozen=True)
class Cost:
    """The instructions for one request, and the slots of its listener."""

    instructions: float
    slots: int


@dataclass(frozen=True)
class _Proxy:
    callgrind: Callgrind
    ports: range
    slots_by_port: dict[int, int]


async def _send(streams: list[Stream], count: int) -> None:
    """The proxies get each request together, so that their timers fire equally often, also on a busy machine."""
    measured = request(scenarios.hostname(scenarios.MEASURED))
    for _ in range(count):
        for reply in await asyncio.gather(*(http1.exchange(stream, measured) for stream in streams)):
            if (status := reply.get(":status")) != "200":
                raise MeasurementError(f"a request got the status {status}")


async def _compare(proxies: list[_Proxy], scenario: int) -> list[Cost]:
    """The warm-up opens the connections to the backend, so the counts omit them."""
    streams = [Stream(*await asyncio.open_connection("127.0.0.1", each.ports[scenario])) for each in proxies]
    try:
        await _send(streams, WARM_UP_REQUESTS)
        await asyncio.gather(*(each.callgrind.reset() for each in proxies))
        await _send(streams, REQUESTS)
        counts = await asyncio.gather(*(each.callgrind.instructions() for each in proxies))
    finally:
        for stream in streams:
            stream.close()
    return [
        Cost(count / REQUESTS, proxy.slots_by_port[proxy.ports[scenario]])
        for proxy, count in zip(proxies, counts, strict=True)
    ]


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


@contextlib.asynccontextmanager
async def _proxy(binary: Path, envoy: Path, with_slots: bool) -> AsyncIterator[_Proxy]:
    first_port = FIRST_PORT_WITH_SLOTS if with_slots else FIRST_PORT_WITHOUT_SLOTS
    ports = range(first_port, first_port + len(scenarios.SCENARIOS))
    with tempfile.TemporaryDirectory(prefix="slots-") as name:
        folder = Path(name)
        manifests.write(folder, "all", scenarios.objects(ports))
        callgrind, flags = Callgrind(envoy, folder), agent.slot_flags(envoy, with_slots)
        async with agent.running(binary, callgrind.launcher, folder, Profile.COMPATIBLE, flags) as api:
            await api.until_loaded()
            await _check_accepted(api)
            proxy = _Proxy(callgrind, ports, await admin.slots_by_port(folder))
            await callgrind.instrument(True)
            yield proxy
            await callgrind.instrument(False)
            await _check_complete_log(folder)


async def measure(binary: Path, envoy: Path) -> list[list[Cost]]:
    """For each scenario, the cost without slots and the cost with them."""
    with contextlib.closing(await server.start_fixed(scenarios.BACKEND_PORT, body=b"pong")):
        async with _proxy(binary, envoy, with_slots=False) as old, _proxy(binary, envoy, with_slots=True) as new:
            return [await _compare([old, new], scenario) for scenario in range(len(scenarios.SCENARIOS))]
