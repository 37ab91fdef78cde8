"""Compares the costs of a released and a new build. Both serve the same Routes at once, and are measured in turn."""

import argparse
import asyncio
import contextlib
import statistics
import sys
import tempfile
import time
from collections.abc import Awaitable, Callable
from pathlib import Path

from gateway_testing import admin, machine, manifests
from gateway_testing.agent import Agent, Profile
from gateway_testing.data import Json
from gateway_testing.net import server
from gateway_testing.net.connection import Connection
from gateway_testing.net.message import request
from gateway_testing.traffic import until_response
from upgrade.commands import ensure, run

BACKEND_PORT = 20079
ROUNDS = 15
# Envoy's time for one change varies by a fifth, so the median of 15 ratios can be off by a tenth.
CHANGE_ROUNDS = 75
REQUESTS_PER_ROUND = 4000
CONNECTIONS = 4
# Long enough that the agent doesn't take the edits for a burst.
PAUSE_SECONDS = 2
TIMEOUT_SECONDS = 300
ALLOWED_RATIO = 1.1


def with_backend(name: str, version: int) -> list[Json]:
    endpoints = [{"ip": {"address": "127.0.0.1", "port": BACKEND_PORT}}]
    backend = manifests.complete({"kind": "Backend", "name": name, "spec": {"endpoints": endpoints}})
    return [backend, manifests.versioned_route(name, name, version)]


class Build:
    """A standalone agent with its Envoy. Each measurement is a method."""

    def __init__(self, binaries: Path, envoy: Path, folder: Path, port: int) -> None:
        folder.mkdir()
        self._binaries = binaries
        self._folder = folder
        self._port = port
        self._edits = 0
        self.agent = Agent(envoy, folder, Profile.COMPATIBLE, ["--wasm-address=127.0.0.1:0", "--drain-timeout=0"])

    async def start(self, routes: int) -> None:
        unchanged = [item for number in range(1, routes) for item in with_backend(f"r{number}", 0)]
        manifests.write(self._folder, "unchanged", [*manifests.gateway(self._port), *unchanged])
        manifests.write(self._folder, "edited", with_backend("edited", 0))
        api = await self.agent.start(self._binaries / "gateway-agent")
        await api.until_loaded()

    async def change_ms(self) -> float:
        self._edits += 1
        await asyncio.sleep(PAUSE_SECONDS)
        started = manifests.write(self._folder, "edited", with_backend("edited", self._edits))
        await until_response(
            self._port,
            request("edited.example.com"),
            lambda reply: reply.get("x-version") == str(self._edits),
            TIMEOUT_SECONDS,
            pause=0.005,
        )
        return (time.monotonic() - started) * 1000

    async def request_microseconds(self) -> float:
        async def send() -> None:
            with contextlib.closing(Connection("127.0.0.1", self._port, TIMEOUT_SECONDS)) as connection:
                for _ in range(REQUESTS_PER_ROUND // CONNECTIONS):
                    reply = await connection.exchange(request("r1.example.com"))
                    ensure(reply.status == 200, f"a request got {reply.status}")

        envoy = await admin.process_id(self._folder)
        before = machine.cpu_seconds(envoy)
        await asyncio.gather(*(send() for _ in range(CONNECTIONS)))
        return (machine.cpu_seconds(envoy) - before) / REQUESTS_PER_ROUND * 1e6

    async def status_ms(self) -> float:
        return await self._command_ms("status", "-A")

    async def explain_ms(self) -> float:
        return await self._command_ms("explain", "httproute/r1")

    async def _command_ms(self, *arguments: str) -> float:
        await asyncio.sleep(PAUSE_SECONDS)
        started = time.monotonic()
        await run(self._binaries / "kubectl-gateway", *arguments, f"--agent={self.agent.address}")
        return (time.monotonic() - started) * 1000

    async def memory_mib(self) -> float:
        await asyncio.sleep(PAUSE_SECONDS / 4)
        return int(await run("ps", "-o", "rss=", "-p", str(self.agent.pid))) / 1024


MEASUREMENTS: dict[str, Callable[[Build], Awaitable[float]]] = {
    "A change until it is served, ms": Build.change_ms,
    "Envoy's CPU for a request, microseconds": Build.request_microseconds,
    "`status -A`, ms": Build.status_ms,
    "`explain` of a Route, ms": Build.explain_ms,
    "The agent's memory afterwards, MiB": Build.memory_mib,
}


async def compare(released: Build, candidate: Build) -> bool:
    """Prints the medians, and returns whether the candidate is within the limit."""
    is_within_limit = True
    print("| | Released | Candidate | Ratio |\n|---|--:|--:|--:|")
    for name, measure in MEASUREMENTS.items():
        rounds = CHANGE_ROUNDS if measure is Build.change_ms else ROUNDS
        pairs = [(await measure(released), await measure(candidate)) for _ in range(rounds)]
        before = statistics.median(pair[0] for pair in pairs)
        after = statistics.median(pair[1] for pair in pairs)
        ratio = statistics.median(pair[1] / pair[0] for pair in pairs)
        print(f"| {name} | {before:.0f} | {after:.0f} | {ratio:.2f} |", flush=True)
        is_within_limit &= ratio <= ALLOWED_RATIO
    return is_within_limit


async def main(options: argparse.Namespace, folder: Path) -> bool:
    released = Build(options.released.resolve(), options.envoy, folder / "released", 20080)
    candidate = Build(options.candidate.resolve(), options.envoy, folder / "candidate", 20081)
    async with contextlib.AsyncExitStack() as stack:
        stack.callback((await server.start_fixed(BACKEND_PORT)).close)
        for build in (released, candidate):
            stack.push_async_callback(build.agent.stop)
            await build.start(options.routes)
        return await compare(released, candidate)


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--released", type=Path, required=True, help="the folder with the released programs")
    parser.add_argument("--candidate", type=Path, required=True, help="the folder with the new programs")
    parser.add_argument("--envoy", type=Path, required=True)
    parser.add_argument("--routes", type=int, default=5000)
    with tempfile.TemporaryDirectory() as temporary:
        if not asyncio.run(main(parser.parse_args(), Path(temporary))):
            sys.exit(f"error: a cost is more than {ALLOWED_RATIO - 1:.0%} above that of the release")
