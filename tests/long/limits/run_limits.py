"""Previews and applies the largest objects with a standalone agent and its Envoy.

It fails if the agent's peak memory reaches its default limit, or if an object isn't refused because of a limit.
It prints how long the change of a neighbor's Route takes, without and with the objects.
"""

import argparse
import asyncio
import contextlib
import json
import os
import signal
import statistics
import subprocess
import sys
import tempfile
import time
from pathlib import Path

from largest_objects import BACKEND, EXTENSIONS, GATEWAY_API, Case, cases, manifest
from pairs.agent import Api, running
from pairs.cases import Profile
from pairs.data import Json

MEMORY_LIMIT_MIB = 1024
GATEWAY_PORT = 20080
BACKEND_PORT = 20081
TIMEOUT_SECONDS = 180
# Long enough that the agent doesn't take the changes for a burst.
PAUSE_SECONDS = 2
LIMIT_ANNOTATION = "kubectl-gateway.io/max-"


def neighbor(name: str, version: int) -> Json:
    header = {"set": [{"name": "x-version", "value": str(version)}]}
    rule = {"filters": [{"type": "ResponseHeaderModifier", "responseHeaderModifier": header}], "backendRefs": [BACKEND]}
    spec = {"parentRefs": [{"name": "edge"}], "hostnames": [f"{name}.example.com"], "rules": [rule]}
    return manifest(GATEWAY_API, "HTTPRoute", name, spec, "default")


def shared_objects(routes: int) -> list[Json]:
    listener = {
        "name": "http",
        "protocol": "HTTP",
        "port": GATEWAY_PORT,
        "allowedRoutes": {"namespaces": {"from": "All"}},
    }
    backend = {"endpoints": [{"ip": {"address": "127.0.0.1", "port": BACKEND_PORT}}]}
    return [
        manifest(GATEWAY_API, "GatewayClass", "ours", {"controllerName": f"{EXTENSIONS}/gatewayclass-controller"}, ""),
        manifest(GATEWAY_API, "Gateway", "edge", {"gatewayClassName": "ours", "listeners": [listener]}, "default"),
        *(manifest(EXTENSIONS, "Backend", "web", backend, namespace) for namespace in ("default", "team")),
        *(neighbor(f"route-{number}", 0) for number in range(routes)),
    ]


def write(folder: Path, name: str, objects: list[Json]) -> None:
    draft = folder / name
    draft.write_text("\n---\n".join(json.dumps(item) for item in objects))
    draft.rename(folder / "objects" / name)


async def respond(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    with contextlib.closing(writer), contextlib.suppress(asyncio.IncompleteReadError, ConnectionError):
        while await reader.readuntil(b"\r\n\r\n"):
            writer.write(b"HTTP/1.1 200 OK\r\ncontent-length: 0\r\n\r\n")


async def until_response_has(host: str, line: str) -> None:
    deadline = time.monotonic() + TIMEOUT_SECONDS
    while time.monotonic() < deadline:
        reader, writer = await asyncio.open_connection("127.0.0.1", GATEWAY_PORT)
        with contextlib.closing(writer):
            writer.write(f"GET /r0m0/a HTTP/1.1\r\nhost: {host}\r\nconnection: close\r\n\r\n".encode())
            if line in (await reader.read()).decode().splitlines():
                return
        await asyncio.sleep(0.01)
    raise TimeoutError(f"no response of {host} had {line!r}")


async def change_neighbor(folder: Path, changes: int) -> float:
    """The median of the milliseconds until a change is served."""
    times = []
    for _ in range(changes):
        await asyncio.sleep(PAUSE_SECONDS if changes > 1 else 0)
        started = time.monotonic_ns()
        write(folder, "edited.yaml", [neighbor("edited", started)])
        await until_response_has("edited.example.com", f"x-version: {started}")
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
    (folder / "objects").mkdir()
    write(folder, "shared.yaml", shared_objects(arguments.routes))
    write(folder, "edited.yaml", [neighbor("edited", 0)])
    async with running(arguments.agent.resolve(), arguments.envoy.resolve(), folder, Profile.COMPATIBLE) as api:
        pid = int(subprocess.check_output(["pgrep", "--oldest", "--parent", str(os.getpid())]))
        killer = asyncio.create_task(kill_at_memory_limit(pid))
        await api.until_loaded()
        usual = await change_neighbor(folder, arguments.changes)

        await expect_in_preview(api, case.objects, LIMIT_ANNOTATION)
        if name == "many-pages":
            await preview_with_higher_limits(api, case)
        write(folder, "team.yaml", case.objects)
        await until_response_has(case.closed_host, "HTTP/1.1 500 Internal Server Error")
        beside = await change_neighbor(folder, arguments.changes)

        killer.cancel()
        peak = peak_mib(pid)
        print(f"{name:24}{peak:6} MiB{usual:7.0f} ms{beside:7.0f} ms{beside / usual:7.1f}", flush=True)
        if peak >= MEMORY_LIMIT_MIB:
            raise AssertionError(f"{name}: the agent needed {peak} MiB")


async def run(arguments: argparse.Namespace, selected: dict[str, Case]) -> None:
    server = await asyncio.start_server(respond, "127.0.0.1", BACKEND_PORT)
    print(f"{'case':24}{'peak':>10}{'usual':>10}{'beside':>10}{'ratio':>7}")
    for name, case in selected.items():
        with tempfile.TemporaryDirectory() as folder:
            await run_case(arguments, Path(folder), name, case)
    server.close()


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
