"""Previews and applies the largest objects with a standalone agent and its Envoy.

It fails if the agent's peak memory reaches its default limit, or if an object isn't refused because of a limit.
It prints how long the change of a neighbor's Route takes, without and with the objects.
"""

import argparse
import asyncio
import json
import os
import signal
import statistics
import subprocess
import sys
import tempfile
import time
from pathlib import Path

from gateway_testing.agent import Api, Profile, running
from gateway_testing.data import Json
from gateway_testing.manifests import ENVOY_GATEWAY, gateway, versioned_route, write
from gateway_testing.net import server
from gateway_testing.net.message import request
from gateway_testing.traffic import until_response
from largest_objects import Case, cases, manifest

MEMORY_LIMIT_MIB = 1024
GATEWAY_PORT = 20080
BACKEND_PORT = 20081
TIMEOUT_SECONDS = 180
# Long enough that the agent doesn't take the changes for a burst.
PAUSE_SECONDS = 2
LIMIT_ANNOTATION = "kubectl-gateway.io/max-"


def shared_objects(routes: int) -> list[Json]:
    backend = {"endpoints": [{"ip": {"address": "127.0.0.1", "port": BACKEND_PORT}}]}
    return [
        *gateway(GATEWAY_PORT, allowedRoutes={"namespaces": {"from": "All"}}),
        *(manifest(ENVOY_GATEWAY, "Backend", "web", backend, namespace) for namespace in ("default", "team")),
        *(versioned_route(f"route-{number}", "web", 0) for number in range(routes)),
    ]


async def until_response_has(host: str, header: str, value: int) -> None:
    sent = request(host, "/r0m0/a")
    await until_response(GATEWAY_PORT, sent, lambda reply: reply.get(header) == str(value), TIMEOUT_SECONDS, pause=0.01)


async def change_neighbor(folder: Path, changes: int) -> float:
    """The median of the milliseconds until a change is served."""
    times = []
    for _ in range(changes):
        await asyncio.sleep(PAUSE_SECONDS if changes > 1 else 0)
        started = time.monotonic_ns()
        write(folder, "edited", [versioned_route("edited", "web", started)])
        await until_response_has("edited.example.com", "x-version", started)
        times.append((time.monotonic_ns() - started) / 1e6)
    return statistics.median(times)


def peak_mib(pid: int) -> int:
    status = Path(f"/proc/{pid}/status").read_text()
    return int(status.partition("VmHWM:")[2].split()[0]) >> 10


async def kill_at_memory_limit(pid: int) -> None:
    """Does what the kernel does in a pod."""
    while peak_mib(pid) < MEMORY_LIMIT_MIB:
        await asyncio.sleep(0.05)
    print(f"the agent reached {MEMORY_LIMIT_MIB} MiB", file=sys.stderr)
    os.kill(pid, signal.SIGKILL)


async def expect_in_preview(api: Api, objects: list[Json], *expected: str) -> None:
    preview = json.dumps(await api.preview(objects))
    for text in expected:
        if text not in preview:
            raise AssertionError(f"the preview lacks {text!r}: {preview[:2000]}")


async def preview_with_higher_limits(api: Api, case: Case) -> None:
    """Neither an annotation nor many namespaces give a preview more room."""
    raised = shared_objects(0)[0]
    raised["metadata"]["annotations"] = {f"{LIMIT_ANNOTATION}namespace-size": "100Gi"}
    await expect_in_preview(api, [raised, *case.objects], "can't raise", "limit of 16.00 MiB")
    one_route = case.objects[:3]
    spread = [
        item | {"metadata": item["metadata"] | {"namespace": f"team-{index}"}}
        for index in range(40)
        for item in one_route
    ]
    await expect_in_preview(api, spread, '{"error":', "previews")


async def run_case(arguments: argparse.Namespace, folder: Path, name: str, case: Case) -> None:
    write(folder, "shared", shared_objects(arguments.routes))
    write(folder, "edited", [versioned_route("edited", "web", 0)])
    async with running(arguments.agent.resolve(), arguments.envoy.resolve(), folder, Profile.COMPATIBLE) as api:
        pid = int(subprocess.check_output(["pgrep", "--oldest", "--parent", str(os.getpid())]))
        killer = asyncio.create_task(kill_at_memory_limit(pid))
        await api.until_loaded()
        usual = await change_neighbor(folder, arguments.changes)

        await expect_in_preview(api, case.objects, LIMIT_ANNOTATION)
        if name == "many-pages":
            await preview_with_higher_limits(api, case)
        write(folder, "team", case.objects)
        await until_response_has(case.closed_host, ":status", 500)
        beside = await change_neighbor(folder, arguments.changes)

        killer.cancel()
        peak = peak_mib(pid)
        print(f"{name:24}{peak:6} MiB{usual:7.0f} ms{beside:7.0f} ms{beside / usual:7.1f}", flush=True)
        if peak >= MEMORY_LIMIT_MIB:
            raise AssertionError(f"{name}: the agent needed {peak} MiB")


async def run(arguments: argparse.Namespace, selected: dict[str, Case]) -> None:
    backend = await server.start_fixed(BACKEND_PORT)
    print(f"{'case':24}{'peak':>10}{'usual':>10}{'beside':>10}{'ratio':>7}")
    for name, case in selected.items():
        with tempfile.TemporaryDirectory() as folder:
            await run_case(arguments, Path(folder), name, case)
    backend.close()


def main() -> None:
    known = cases()
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--agent", type=Path, required=True)
    parser.add_argument("--envoy", type=Path, required=True)
    parser.add_argument("--case", action="append", choices=known)
    parser.add_argument("--routes", type=int, default=0, help="how many other Routes the Gateway has")
    parser.add_argument("--changes", type=int, default=1, help="how many changes are timed")
    arguments = parser.parse_args()
    asyncio.run(run(arguments, {name: known[name] for name in arguments.case or known}))


if __name__ == "__main__":
    main()
