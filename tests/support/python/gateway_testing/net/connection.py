"""An HTTP/1.1 client connection that never retries a request."""

import asyncio
import contextlib
import ssl
from dataclasses import dataclass, field

from gateway_testing.net import http1
from gateway_testing.net.message import Message
from gateway_testing.net.stream import Stream

# What a broken connection or a timeout raises.
BROKEN = (OSError, EOFError)


@dataclass(frozen=True)
class NoResponse:
    """The connection was refused, broke or timed out before the end of the response."""

    error: Exception


@dataclass
class Connection:
    """Opens on first use, and again after `close`, after an error, or after a response with `Connection: close`.

    If the server closes the connection while it is idle, the next request fails. `seconds` limits a whole request.
    """

    address: str
    port: int
    seconds: float | None = None
    tls: ssl.SSLContext | None = None
    server_name: str | None = None
    source: str | None = None
    _stream: Stream | None = field(default=None, init=False)

    async def open(self) -> Stream:
        """The stream, for a caller that reads or writes it directly."""
        if not self._stream:
            reader, writer = await asyncio.open_connection(
                self.address,
                self.port,
                ssl=self.tls,
                server_hostname=self.server_name,
                local_addr=(self.source, 0) if self.source else None,
            )
            self._stream = Stream(reader, writer)
        return self._stream

    async def _exchange(self, request: Message) -> Message:
        return await http1.exchange(await self.open(), request)

    async def exchange(self, request: Message) -> Message:
        """The response, with any status. Raises one of BROKEN if there is none."""
        try:
            reply = await asyncio.wait_for(self._exchange(request), self.seconds)
        except BaseException:
            self.close()
            raise
        if reply.get("connection") == "close":
            self.close()
        return reply

    async def send(self, request: Message) -> Message | NoResponse:
        """As `exchange`, for a client that counts its failures."""
        try:
            return await self.exchange(request)
        except BROKEN as error:
            return NoResponse(error)

    async def send_once(self, request: Message) -> Message | NoResponse:
        """Closes the connection afterwards. A program without an event loop passes this to `asyncio.run`."""
        with contextlib.closing(self):
            return await self.send(request)

    def close_if_ended(self) -> None:
        """If the server has closed the idle connection, the next request gets a new one."""
        if self._stream and self._stream.has_ended:
            self.close()

    def close(self) -> None:
        """The next request opens it again."""
        if self._stream:
            self._stream.abort()
        self._stream = None
