"""A proxy between the agents and the real API server, which injects the API server's faults."""

import asyncio
import contextlib
import enum
import json
import random
import ssl
from dataclasses import dataclass
from pathlib import Path

from .api import Api
from .http1 import BROKEN, LAST_CHUNK, Connection, Head, chunk, framed, read_body, read_head, read_lines


class Mode(enum.Enum):
    HEALTHY = enum.auto()
    AWAY = enum.auto()  # connections are reset and refused
    SILENT = enum.auto()  # connections stay open, and nothing passes
    SLOW = enum.auto()  # each response and each watch event is delayed
    THROTTLING = enum.auto()  # each request gets 429
    REJECTING_STATUSES = enum.auto()  # each status write gets 429


def failure(code: int, reason: str) -> dict[str, object]:
    message = "injected by the chaos test"
    return {
        "kind": "Status",
        "apiVersion": "v1",
        "status": "Failure",
        "message": message,
        "reason": reason,
        "code": code,
    }


@dataclass(eq=False)
class Client:
    """One connection from an agent."""

    writer: asyncio.StreamWriter
    upstream: Connection
    watching: bool = False

    def reset(self) -> None:
        self.watching = False
        self.writer.transport.abort()
        self.upstream.close()


class FaultProxy:
    def __init__(self, api: Api, state: Path, seed: int) -> None:
        """Listens on the node's address, with the serving certificate of the local cluster in `state`."""
        self.api, self.port = api, 0
        self.tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        self.tls.load_cert_chain(state / "pki/api.crt", state / "pki/api.key")
        self.random = random.Random(seed)
        self.mode = Mode.HEALTHY
        self.healthy = asyncio.Event()
        self.clients: set[Client] = set()
        self.server: asyncio.AbstractServer | None = None
        self.hits = 0  # the requests, events and connections that a fault has affected

    async def set(self, mode: Mode) -> None:
        self.mode = mode
        if mode is Mode.HEALTHY:
            self.healthy.set()
        else:
            self.healthy.clear()
        if mode is Mode.AWAY and self.server:
            self.server.close()
            self.server = None
            self.hits += len(self.clients)
            for client in self.clients:
                client.reset()
        elif mode is not Mode.AWAY and not self.server:
            server = await asyncio.start_server(self.serve, self.api.address, self.port, ssl=self.tls, backlog=512)
            self.server, self.port = server, server.sockets[0].getsockname()[1]

    def watches(self, share: float) -> list[Client]:
        chosen = [client for client in self.clients if client.watching and self.random.random() < share]
        self.hits += len(chosen)
        return chosen

    def cut_watches(self, share: float) -> None:
        """Resets this share of the watches, in the middle of an event."""
        for client in self.watches(share):
            client.writer.write(chunk(b'{"type":"MODIFIED","object":{"kind":'))
            client.reset()

    def expire_watches(self) -> None:
        """Ends each watch with 410 Gone, as the API server does after etcd has compacted its history."""
        event = json.dumps({"type": "ERROR", "object": failure(410, "Expired")}).encode() + b"\n"
        for client in self.watches(1):
            client.watching = False
            client.writer.write(chunk(event) + LAST_CHUNK)
            client.writer.close()
            client.upstream.close()

    async def serve(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        client = Client(writer, self.api.connection())
        self.clients.add(client)
        try:
            while self.mode is not Mode.AWAY:
                request = await read_head(reader)
                body = await read_body(reader, request)
                if self.throttles(request):
                    self.hits += 1
                    content = json.dumps(failure(429, "TooManyRequests")).encode()
                    writer.write(
                        b"HTTP/1.1 429 Too Many Requests\r\nretry-after: 1\r\ncontent-type: application/json\r\n"
                        b"content-length: %d\r\n\r\n%b" % (len(content), content)
                    )
                else:
                    await self.forward(client, reader, request, body)
        except (*BROKEN, asyncio.CancelledError):
            pass
        finally:
            self.clients.remove(client)
            client.upstream.close()
            writer.close()

    def throttles(self, request: Head) -> bool:
        is_status = request.words[1].partition("?")[0].endswith("/status")
        return self.mode is Mode.THROTTLING or (self.mode is Mode.REJECTING_STATUSES and is_status)

    async def forward(self, client: Client, reader: asyncio.StreamReader, request: Head, body: bytes) -> None:
        if self.mode is Mode.SILENT:
            await self.delay()
        if client.upstream.streams and client.upstream.streams[0].at_eof():
            client.upstream.close()
        source, sink = await client.upstream.open()
        sink.write(framed(request, body))
        response = await read_head(source)
        await self.delay()
        if response.status == 101:  # a port forward to Envoy's admin interface
            client.writer.write(response.raw)
            await asyncio.gather(self.pipe(reader, sink), self.pipe(source, client.writer))
            raise EOFError
        if response.status == 200 and "watch=true" in request.words[1]:
            client.writer.write(response.raw)
            client.watching = True
            async for lines in read_lines(source, response):
                await self.delay()
                if not client.watching or client.writer.is_closing():
                    raise EOFError
                client.writer.write(chunk(lines))
            client.watching = False
            client.writer.write(LAST_CHUNK)
        else:
            client.writer.write(framed(response, await read_body(source, response)))

    async def pipe(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        with contextlib.suppress(*BROKEN):
            while data := await reader.read(65536):
                await self.delay()
                writer.write(data)
        writer.close()

    async def delay(self) -> None:
        """Holds data back while the API server is silent or slow."""
        if self.mode in (Mode.SILENT, Mode.SLOW):
            self.hits += 1
            seconds = self.random.uniform(0.2, 3) if self.mode is Mode.SLOW else None
            with contextlib.suppress(asyncio.TimeoutError):
                await asyncio.wait_for(self.healthy.wait(), seconds)
