"""A proxy between the agents and the real API server, which injects the API server's faults."""

import asyncio
import contextlib
import enum
import json
import random
import ssl
from dataclasses import dataclass
from pathlib import Path

from gateway_testing.net import http1
from gateway_testing.net.connection import BROKEN, Connection
from gateway_testing.net.http1 import LAST_CHUNK, chunk
from gateway_testing.net.message import Message, response
from gateway_testing.net.stream import Stream

from .api import Api, read_lines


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

    stream: Stream
    upstream: Connection
    watching: bool = False

    def reset(self) -> None:
        self.watching = False
        self.stream.abort()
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
            client.stream.write(chunk(b'{"type":"MODIFIED","object":{"kind":'))
            client.reset()

    def expire_watches(self) -> None:
        """Ends each watch with 410 Gone, as the API server does after etcd has compacted its history."""
        event = json.dumps({"type": "ERROR", "object": failure(410, "Expired")}).encode() + b"\n"
        for client in self.watches(1):
            client.watching = False
            client.stream.write(chunk(event) + LAST_CHUNK)
            client.stream.close()
            client.upstream.close()

    async def serve(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        client = Client(Stream(reader, writer), self.api.connection())
        self.clients.add(client)
        try:
            while self.mode is not Mode.AWAY:
                request = await http1.read_request(client.stream)
                if self.throttles(request):
                    self.hits += 1
                    content = json.dumps(failure(429, "TooManyRequests")).encode()
                    headers = {"retry-after": "1", "content-type": "application/json"}
                    http1.write_response(client.stream, response(429, headers, content))
                else:
                    await self.forward(client, request)
        except (*BROKEN, asyncio.CancelledError):
            pass
        finally:
            self.clients.remove(client)
            client.upstream.close()
            writer.close()

    def throttles(self, request: Message) -> bool:
        is_status = request.get(":path").partition("?")[0].endswith("/status")
        return self.mode is Mode.THROTTLING or (self.mode is Mode.REJECTING_STATUSES and is_status)

    async def forward(self, client: Client, request: Message) -> None:
        if self.mode is Mode.SILENT:
            await self.delay()
        client.upstream.close_if_ended()
        upstream = await client.upstream.open()
        http1.write_request(upstream, request)
        reply = await http1.read_response_head(upstream)
        await self.delay()
        if reply.status == 101:  # a port forward to Envoy's admin interface
            http1.write_response_head(client.stream, reply)
            await asyncio.gather(self.pipe(client.stream, upstream), self.pipe(upstream, client.stream))
            raise EOFError
        if reply.status == 200 and "watch=true" in request.get(":path"):
            http1.write_response_head(client.stream, reply)
            client.watching = True
            async for lines in read_lines(upstream, reply):
                await self.delay()
                if not client.watching or client.stream.writer.is_closing():
                    raise EOFError
                client.stream.write(chunk(lines))
            client.watching = False
            client.stream.write(LAST_CHUNK)
        else:
            http1.write_response(client.stream, await http1.read_body(upstream, reply))

    async def pipe(self, source: Stream, sink: Stream) -> None:
        with contextlib.suppress(*BROKEN):
            while data := await source.some():
                await self.delay()
                sink.write(data)
        sink.close()

    async def delay(self) -> None:
        """Holds data back while the API server is silent or slow."""
        if self.mode in (Mode.SILENT, Mode.SLOW):
            self.hits += 1
            seconds = self.random.uniform(0.2, 3) if self.mode is Mode.SLOW else None
            with contextlib.suppress(TimeoutError):
                await asyncio.wait_for(self.healthy.wait(), seconds)
