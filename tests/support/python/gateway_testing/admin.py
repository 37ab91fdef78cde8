"""Reads the admin interface of a standalone agent's Envoy."""

import asyncio
import contextlib
import json
import socket
import struct
from pathlib import Path
from urllib.parse import quote

from gateway_testing.agent import LoadError
from gateway_testing.net import http1
from gateway_testing.net.message import Message, request
from gateway_testing.net.stream import Stream


async def _connect(folder: Path) -> tuple[asyncio.StreamReader, asyncio.StreamWriter]:
    """While an Envoy is replaced, the newer one responds."""
    sockets = list(folder.glob("state/fleets/*/*/admin.sock"))
    if not sockets:
        raise LoadError("Envoy has no admin socket")
    return await asyncio.open_unix_connection(max(sockets, key=lambda path: path.stat().st_mtime))


def _peer_process(writer: asyncio.StreamWriter) -> int:
    with contextlib.closing(writer):
        peer = writer.get_extra_info("socket").getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED, struct.calcsize("3i"))
    return int(struct.unpack("3i", peer)[0])


async def process_id(folder: Path) -> int:
    """The process that listens on the admin socket."""
    _, writer = await _connect(folder)
    return _peer_process(writer)


async def process_ids(folder: Path) -> list[int]:
    """The process of each Envoy that has an admin interface."""
    processes = []
    for address in folder.glob("state/fleets/*/*/admin.sock"):
        with contextlib.suppress(OSError):
            _, writer = await asyncio.open_unix_connection(address)
            processes.append(_peer_process(writer))
    return processes


async def _get(folder: Path, path: str) -> Message:
    with contextlib.closing(Stream(*await _connect(folder))) as stream:
        return await http1.exchange(stream, request("envoy", path))


async def of_each_envoy(folder: Path, path: str) -> list[str]:
    """The response of each Envoy. One that is starting or stopping has none."""
    texts = []
    for address in sorted(folder.glob("state/fleets/*/*/admin.sock")):
        with contextlib.suppress(EOFError, OSError):
            with contextlib.closing(Stream(*await asyncio.open_unix_connection(address))) as stream:
                texts.append((await http1.exchange(stream, request("envoy", path))).body.decode())
    return texts


async def _lines(folder: Path, path: str) -> list[str]:
    return (await _get(folder, path)).body.decode().splitlines()


async def is_ready(folder: Path) -> bool:
    """Whether Envoy has started its workers."""
    try:
        return (await _get(folder, "/ready")).status == 200
    except LoadError, EOFError, OSError:
        # The socket is missing or refuses connections until Envoy has started.
        return False


async def total(folder: Path, pattern: str) -> int:
    """The sum of the statistics whose whole names match."""
    lines = await _lines(folder, f"/stats?usedonly&filter={quote(f'^({pattern})$')}")
    return sum(int(line.rpartition(": ")[2]) for line in lines)


async def shared_clusters(folder: Path) -> int:
    """The number of clusters that are named after a backend."""
    names = {line.partition("::")[0] for line in await _lines(folder, "/clusters")}
    return sum(name.startswith(("backend/", "service/")) for name in names)


async def slots_by_port(folder: Path) -> dict[int, int]:
    """The number of filters that each listener gets by ECDS."""
    dump = json.loads("".join(await _lines(folder, "/config_dump?resource=dynamic_listeners")))
    listeners = [each["active_state"]["listener"] for each in dump["configs"]]
    return {
        each["address"]["socket_address"]["port_value"]: json.dumps(each).count('"config_discovery":')
        for each in listeners
    }
