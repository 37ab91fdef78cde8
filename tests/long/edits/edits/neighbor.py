"""The clients of a neighbor: one WebSocket and one gRPC stream, which never reconnect."""

import asyncio
import contextlib
import time
from collections.abc import Awaitable, Callable
from dataclasses import dataclass, field

from common.traffic import Progress
from edits.edit import Version
from edits.neighbor_route import STREAM_PATH, UNARY_PATH, WEBSOCKET_PATH
from gateway_testing.client import PATIENCE, PROXIED_CLIENT, Client
from gateway_testing.data import Json
from gateway_testing.net import http1, http2, protobuf, websocket
from gateway_testing.net.message import Message
from gateway_testing.net.stream import Stream

PAUSE_SECONDS = 2
KEY = "neighbor"

# Sends a message on an open stream, and returns the reply.
Echo = Callable[[bytes], Awaitable[bytes]]


class WrongReplyError(Exception):
    """The neighbor got something other than its backend's reply."""


@dataclass
class Experience:
    """`drain_signs` has the time of each closed stream and GOAWAY. No drain explains the `errors`."""

    drain_signs: dict[str, str] = field(default_factory=dict)
    errors: list[str] = field(default_factory=list)
    messages: int = 0


def _expect(what: str, seen: object, wanted: object) -> None:
    if seen != wanted:
        raise WrongReplyError(f"{what} is {seen!r}, expected {wanted!r}")


class Neighbor:
    """It connects as the ClientTrafficPolicy of the first version requires, because no Route can override that."""

    def __init__(self, client: Client, first: Version, progress: Progress) -> None:
        self._client, self._progress = client, progress
        self._tls = first.listener["protocol"] == "HTTPS"
        self._policy: Json = next(iter(first.specs("ClientTrafficPolicy").values()), {})
        self._connections = contextlib.ExitStack()
        self._streams: dict[str, Echo] = {}
        self.experience = Experience()

    async def open(self) -> None:
        """A stream is open when its first message has come back."""
        for name, opening in {"WebSocket": self._open_websocket, "gRPC stream": self._open_grpc}.items():
            try:
                echo = await asyncio.wait_for(opening(), PATIENCE)
                await self._exchange(echo)
                self._streams[name] = echo
            except (WrongReplyError, EOFError, OSError) as error:
                self.experience.errors.append(f"the {name} never opened: {error!r}")

    async def hold(self, done: asyncio.Future[None]) -> None:
        """Exchanges messages at intervals, and once more after `done`."""
        last = False
        while not last:
            await asyncio.wait([done], timeout=PAUSE_SECONDS)
            last = done.done()
            self._streams = {name: echo for name, echo in self._streams.items() if await self._works(name, echo)}

    def close(self) -> None:
        """Closes both connections."""
        self._connections.close()

    async def _works(self, name: str, echo: Echo) -> bool:
        try:
            await self._exchange(echo)
            return True
        except (TimeoutError, WrongReplyError) as error:
            self.experience.errors.append(f"the {name} failed {self._now()}: {error!r}")
        except EOFError, OSError:
            self.experience.drain_signs[f"{name} closed"] = self._now()
        return False

    async def _exchange(self, echo: Echo) -> None:
        message = f"message {self.experience.messages} to port {self._client.port}".encode()
        _expect("the echo", await asyncio.wait_for(echo(message), PATIENCE), message)
        self.experience.messages += 1

    def _now(self) -> str:
        written = self._progress.written
        return f"{time.monotonic() - written[-1]:.0f} s after step {len(written) - 1}"

    async def _connect(self, version: str) -> Stream:
        stream = Stream(*await asyncio.open_connection("127.0.0.1", self._client.port))
        self._connections.callback(stream.close)
        needs = {"tls": self._tls, "certificate": "client", "proxy": self._policy.get("enableProxyProtocol")}
        await self._client.handshake(stream, needs | {"version": version})
        return stream

    def _request(self, method: str, path: str, headers: dict[str, str]) -> Message:
        if address := self._policy.get("clientIPDetection", {}).get("customHeader"):
            headers = headers | {address["name"]: PROXIED_CLIENT}
        return self._client.message({"method": method, "path": path, "tls": self._tls, "headers": headers}, KEY)

    def _call(self, path: str) -> Message:
        return self._request("POST", path, {"content-type": "application/grpc", "te": "trailers"})

    async def _open_websocket(self) -> Echo:
        stream = await self._connect("1.1")
        reply = await http1.exchange(stream, self._request("GET", WEBSOCKET_PATH, websocket.REQUEST_HEADERS))
        _expect("the status", reply.get(":status"), "101")

        async def echo(message: bytes) -> bytes:
            stream.write(websocket.client_frame(message))
            return await websocket.read(stream)

        return echo

    async def _open_grpc(self) -> Echo:
        connection = http2.Client(await self._connect("2"))
        number = connection.open_stream(self._call(STREAM_PATH))
        # With this limit, Envoy sends GOAWAY without a drain.
        limited = "maxRequestsPerConnection" in self._policy.get("connection", {}).get("connectionLimit", {})

        async def echo(message: bytes) -> bytes:
            if not limited and "GOAWAY" not in self.experience.drain_signs:
                await self._look_for_goaway(connection)
            return await connection.exchange_message(number, message)

        return echo

    async def _look_for_goaway(self, connection: http2.Client) -> None:
        """A draining Envoy sends GOAWAY when a response begins, so this makes a unary call beside the stream."""
        if not connection.going_away:
            call = self._call(UNARY_PATH)
            call.body = protobuf.frame(b"")
            reply = await connection.exchange(call)
            _expect(f"the end of a unary call with {reply.headers}", reply.trailers, [("grpc-status", "0")])
        if connection.going_away:
            self.experience.drain_signs["GOAWAY"] = self._now()
