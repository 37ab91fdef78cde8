"""The Services. A healthy one responds with the status that the path names, such as /404."""

import asyncio
from typing import cast

from paging.objects import ENDPOINT_ADDRESSES
from paging.plan import Behavior

SLOW_SECONDS = 0.8


class Backend:
    def __init__(self, port: int) -> None:
        self.port = port
        self.behavior = Behavior.REFUSING
        self.connections: set[asyncio.Transport] = set()
        self._server: asyncio.Server | None = None

    async def behave(self, behavior: Behavior) -> None:
        self.behavior = behavior
        if behavior is Behavior.REFUSING and self._server:
            self._server.close()
            self._server = None
            for connection in self.connections:
                connection.close()
        elif behavior is not Behavior.REFUSING and not self._server:
            loop = asyncio.get_running_loop()
            self._server = await loop.create_server(
                lambda: _Responder(self), ENDPOINT_ADDRESSES, self.port, backlog=1024
            )


class _Responder(asyncio.Protocol):
    """Protocols need much less CPU than streams."""

    def __init__(self, backend: Backend) -> None:
        self._backend = backend
        self._received = b""

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self._transport = cast(asyncio.Transport, transport)
        self._backend.connections.add(self._transport)

    def connection_lost(self, error: Exception | None) -> None:
        self._backend.connections.discard(self._transport)

    def data_received(self, data: bytes) -> None:
        self._received += data
        if not self._received.endswith(b"\r\n\r\n"):
            return
        behavior = self._backend.behavior
        status = b"500" if behavior is Behavior.FAILING else self._received.removeprefix(b"GET /")[:3]
        self._received = b""
        response = b"HTTP/1.1 %b -\r\ncontent-length: 2\r\n\r\nok" % status
        if behavior is Behavior.SLOW:
            asyncio.get_running_loop().call_later(SLOW_SECONDS, self._transport.write, response)
        else:
            self._transport.write(response)
