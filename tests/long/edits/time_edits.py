"""Measures how long a standalone agent and its Envoy take to serve three kinds of edits, and their memory."""

import argparse
import asyncio
import contextlib
import json
import os
import statistics
import subprocess
import tempfile
import time
from pathlib import Path

from pairs.agent import running
from pairs.cases import Profile
from pairs.data import Json

GATEWAY_API = "gateway.networking.k8s.io"
EXTENSIONS = "gateway.envoyproxy.io"
GATEWAY_PORT = 20080
BACKEND_PORTS = (20081, 20082)
TIMEOUT_SECONDS = 300
# Long enough that the agent doesn't take the edits for a burst.
PAUSE_SECONDS = 2


def manifest(group: str, kind: str, name: str, spec: Json) -> Json:
    version = "v1" if group == GATEWAY_API else "v1alpha1"
    return {"apiVersion": f"{group}/{version}", "kind": kind, "metadata": {"name": name}, "spec": spec}


def route(name: str, backend: int, version: int) -> Json:
    header = {"set": [{"name": "x-version", "value": str(version)}]}
    rule = {
        "filters": [{"type": "ResponseHeaderModifier", "responseHeaderModifier": header}],
        "backendRefs": [{"group": EXTENSIONS, "kind": "Backend", "name": f"port-{backend}"}],
    }
    spec = {"parentRefs": [{"name": "edge"}], "hostnames": [f"{name}.example.com"], "rules": [rule]}
    return manifest(GATEWAY_API, "HTTPRoute", name, spec)


def unchanged_objects(routes: int) -> list[Json]:
    listener = {"name": "http", "protocol": "HTTP", "port": GATEWAY_PORT}
    objects = [
        manifest(GATEWAY_API, "GatewayClass", "ours", {"controllerName": f"{EXTENSIONS}/gatewayclass-controller"}),
        manifest(GATEWAY_API, "Gateway", "edge", {"gatewayClassName": "ours", "listeners": [listener]}),
    ]
    for port in BACKEND_PORTS:
        endpoint = {"ip": {"address": "127.0.0.1", "port": port}}
        objects.append(manifest(EXTENSIONS, "Backend", f"port-{port}", {"endpoints": [endpoint]}))
    return objects + [route(f"route-{number}", BACKEND_PORTS[0], 0) for number in range(1, routes)]


def write(folder: Path, name: str, objects: list[Json]) -> None:
    draft = folder / name
    draft.write_text("\n---\n".join(json.dumps(item) for item in objects))
    draft.rename(folder / "objects" / name)


async def respond(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    port = writer.get_extra_info("sockname")[1]
    with contextlib.closing(writer), contextlib.suppress(asyncio.IncompleteReadError, ConnectionError):
        while await reader.readuntil(b"\r\n\r\n"):
            writer.write(b"HTTP/1.1 200 OK\r\nx-backend: %d\r\ncontent-length: 0\r\n\r\n" % port)


async def edit(folder: Path, backend: int, version: int, *others: Json) -> float:
    """Changes one route, and returns the milliseconds until a response shows that."""
    await asyncio.sleep(PAUSE_SECONDS)
    started = time.monotonic()
    write(folder, "edited.yaml", [route("edited", backend, version), *others])
    while time.monotonic() < started + TIMEOUT_SECONDS:
        reader, writer = await asyncio.open_connection("127.0.0.1", GATEWAY_PORT)
        writer.write(b"GET / HTTP/1.1\r\nhost: edited.example.com\r\nconnection: close\r\n\r\n")
        lines = (await reader.read()).decode().splitlines()
        writer.close()
        if f"x-backend: {backend}" in lines and f"x-version: {version}" in lines:
            return (time.monotonic() - started) * 1000
        await asyncio.sleep(0.005)
    raise TimeoutError(f"the edit was not served within {TIMEOUT_SECONDS} s")


def resident_mib(parent: int) -> float:
    """The memory of the descendants of `parent`. Ours are the agent, its guard and Envoy."""
    mib = 0.0
    for line in subprocess.check_output(["ps", "-eo", "pid=,ppid=,rss=,comm="], text=True).splitlines():
        pid, ppid, kib, command = line.split(maxsplit=3)
        if int(ppid) == parent and command != "ps":
            mib += int(kib) / 1024 + resident_mib(int(pid))
    return mib


async def measure(agent: Path, envoy: Path, folder: Path, routes: int) -> None:
    (folder / "objects").mkdir()
    write(folder, "unchanged.yaml", unchanged_objects(routes))
    write(folder, "edited.yaml", [route("edited", BACKEND_PORTS[0], 0)])
    servers = [await asyncio.start_server(respond, "127.0.0.1", port) for port in BACKEND_PORTS]
    async with running(agent, envoy, folder, Profile.COMPATIBLE) as api:
        await api.until_loaded()
        switches = [await edit(folder, BACKEND_PORTS[turn % 2], 0) for turn in range(1, 11)]
        headers = [await edit(folder, BACKEND_PORTS[0], version) for version in range(1, 11)]
        print(f"another header, median: {statistics.median(headers):.0f} ms")
        print(f"another backend, median: {statistics.median(switches):.0f} ms")
        print(f"memory: {resident_mib(os.getpid()):.0f} MiB")

        target = {"group": GATEWAY_API, "kind": "Gateway", "name": "edge"}
        spec = {"targetRefs": [target], "circuitBreaker": {"maxConnections": 500}}
        policy = manifest(EXTENSIONS, "BackendTrafficPolicy", "all", spec)
        print(f"a circuit breaker for all routes: {await edit(folder, BACKEND_PORTS[0], 0, policy):.0f} ms")
        print(f"memory just after it: {resident_mib(os.getpid()):.0f} MiB")
    for server in servers:
        server.close()


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--agent", type=Path, required=True)
    parser.add_argument("--envoy", type=Path, required=True)
    parser.add_argument("--routes", type=int, default=5000)
    arguments = parser.parse_args()
    with tempfile.TemporaryDirectory() as folder:
        asyncio.run(measure(arguments.agent.resolve(), arguments.envoy.resolve(), Path(folder), arguments.routes))


if __name__ == "__main__":
    main()
