"""A client connection that stays open between requests. It never retries one."""

import asyncio

from pairs.client import PATIENCE, Client
from pairs.data import Json
from pairs.net import http1, http2
from pairs.net.message import Message
from pairs.net.stream import Stream

# The statuses of a request without a response.
CLOSED, TIMEOUT = "closed", "timeout"


class Connection:
    """It opens with its first request. `step` is the latest step that was at rest by then."""

    def __init__(self, client: Client, request: Json, step: int) -> None:
        self._client, self._request = client, request
        self._stream: Stream | None = None
        self._http2: http2.Client | None = None
        self.step = step
        self.responses = 0
        self.usable = True

    @property
    def refused(self) -> bool:
        """Whether Envoy had announced that it would not process the latest request."""
        return self._http2 is not None and self._http2.refused

    async def send(self, key: str) -> Message:
        """The response, or a message with the status CLOSED or TIMEOUT."""
        try:
            reply = await asyncio.wait_for(self._exchange(self._client.message(self._request, key)), PATIENCE)
        except (asyncio.TimeoutError, EOFError, OSError) as error:
            self.close()
            return Message([(":status", TIMEOUT if isinstance(error, asyncio.TimeoutError) else CLOSED)])
        self.responses += 1
        tunnel = reply.get(":status") == "101" or self._request.get("method") == "CONNECT"
        if tunnel or reply.get("connection") == "close" or (self._http2 and self._http2.going_away):
            self.close()
        return reply

    async def _exchange(self, message: Message) -> Message:
        if not self._stream:
            self._stream = Stream(*await asyncio.open_connection("127.0.0.1", self._client.port))
            await self._client.handshake(self._stream, self._request)
            self._http2 = http2.Client(self._stream) if message.version == "2" else None
        return await (self._http2.exchange(message) if self._http2 else http1.exchange(self._stream, message))

    def close(self) -> None:
        """Closes it for good."""
        self.usable = False
        if self._stream:
            self._stream.close()
