"""HTTP/2. A body that is sent must fit into the initial flow control window."""

import asyncio
import contextlib
from collections.abc import Callable, Mapping

from h2 import events
from h2.config import H2Configuration
from h2.connection import H2Connection
from h2.exceptions import ProtocolError

from gateway_testing.net import protobuf
from gateway_testing.net.message import Handler, Message, decoded, encoded
from gateway_testing.net.stream import Stream

FRAME_SIZE = 16384
GOAWAY = 7


class _Peer:
    def __init__(self, stream: Stream, client: bool) -> None:
        self.stream = stream
        self.h2 = H2Connection(H2Configuration(client, validate_inbound_headers=False, validate_outbound_headers=False))
        self.h2.initiate_connection()
        self.h2.decoder.max_header_list_size = 1 << 20
        self.messages: dict[int, Message] = {}
        self.last_accepted: int | None = None
        self._unsent: dict[int, tuple[bytes, Message]] = {}

    def flush(self) -> None:
        self.stream.write(self.h2.data_to_send())

    def send(self, number: int, message: Message) -> None:
        self.h2.send_headers(number, encoded(message.headers), end_stream=not message.body and not message.trailers)
        self._send_rest(number, message.body, message)

    def _send_rest(self, number: int, body: bytes, message: Message) -> None:
        """Sends as much as flow control allows, and keeps the remainder for the next window update."""
        while body and (size := min(FRAME_SIZE, self.h2.local_flow_control_window(number))) > 0:
            chunk, body = body[:size], body[size:]
            self.h2.send_data(number, chunk, end_stream=not body and not message.trailers)
        if body:
            self._unsent[number] = (body, message)
        elif message.trailers:
            self.h2.send_headers(number, encoded(message.trailers), end_stream=True)
        self.flush()

    async def _read(self) -> bytes:
        if not self.h2.config.client_side:
            return await self.stream.some()
        frame = await self.stream.exactly(9 + int.from_bytes(await self.stream.peek(3), "big"))
        if frame[3] != GOAWAY:
            return frame
        # h2 refuses the responses that follow a graceful GOAWAY.
        self.last_accepted = int.from_bytes(frame[9:13], "big")
        return b""

    async def receive(self) -> list[events.Event]:
        """Adds the next frames to `messages`, and returns their events."""
        self.flush()
        received = self.h2.receive_data(await self._read())
        for event in received:
            if isinstance(event, events.RequestReceived | events.ResponseReceived):
                self.messages[event.stream_id] = Message(decoded(event.headers), version="2")
            elif isinstance(event, events.TrailersReceived):
                self.messages[event.stream_id].trailers = decoded(event.headers)
            elif isinstance(event, events.DataReceived):
                self.messages[event.stream_id].body += event.data
                self.h2.acknowledge_received_data(event.flow_controlled_length, event.stream_id)
        for number in list(self._unsent):
            # An early response can close the stream.
            with contextlib.suppress(ProtocolError):
                self._send_rest(number, *self._unsent.pop(number))
        return received


class Client:
    """One connection, for any number of concurrent requests."""

    def __init__(self, stream: Stream) -> None:
        self._peer = _Peer(stream, client=True)
        self._reading = asyncio.Lock()
        self._complete: dict[int, bool] = {}

    @property
    def max_streams(self) -> int:
        """The server's limit of concurrent streams."""
        return self._peer.h2.remote_settings.max_concurrent_streams

    @property
    def going_away(self) -> bool:
        """Whether the server has sent GOAWAY."""
        return self._peer.last_accepted is not None

    @property
    def refused(self) -> bool:
        """Whether a GOAWAY says that the server did not process the latest request."""
        last = self._peer.last_accepted
        return last is not None and last < self._peer.h2.highest_outbound_stream_id

    async def exchange(self, request: Message) -> Message:
        """Sends a request and reads its response."""
        try:
            number = self._peer.h2.get_next_available_stream_id()
            self._peer.send(number, request)
            await self._read_until(lambda: number in self._complete)
        except ProtocolError as error:
            raise EOFError(f"HTTP/2: {error!r}") from error
        if not self._complete[number]:
            raise EOFError("the stream was reset")
        return self._peer.messages.pop(number)

    def open_stream(self, request: Message) -> int:
        """Starts a bidirectional gRPC stream, and returns its number."""
        number = self._peer.h2.get_next_available_stream_id()
        self._peer.h2.send_headers(number, encoded(request.headers))
        return number

    async def exchange_message(self, number: int, message: bytes) -> bytes:
        """Sends a gRPC message on an open stream, and reads the next one."""

        def received() -> list[bytes]:
            return protobuf.unframe(self._peer.messages.get(number, Message()).body)[0]

        try:
            self._peer.h2.send_data(number, protobuf.frame(message))
            await self._read_until(lambda: number in self._complete or bool(received()))
        except ProtocolError as error:
            raise EOFError(f"HTTP/2: {error!r}") from error
        if number in self._complete:
            raise EOFError(f"the stream ended: {self._peer.messages.get(number)}")
        first, reply = received()[0], self._peer.messages[number]
        reply.body = reply.body.removeprefix(protobuf.frame(first))
        return first

    async def _read_until(self, done: Callable[[], bool]) -> None:
        while not done():
            async with self._reading:
                for event in [] if done() else await self._peer.receive():
                    if isinstance(event, events.StreamEnded | events.StreamReset):
                        self._complete.setdefault(event.stream_id, isinstance(event, events.StreamEnded))


async def serve(
    stream: Stream,
    handler: Handler,
    streaming: Mapping[str, Callable[[bytes], bytes]],
    on_message: Callable[[Message, bytes], None] | None = None,
) -> None:
    """Responds to requests until the connection closes.

    `streaming` has the gRPC methods that answer each message. `on_message` gets each of those with its request.
    """
    peer = _Peer(stream, client=False)
    tasks: list[asyncio.Task[None]] = []

    async def respond(number: int) -> None:
        reply = await handler(peer.messages[number])
        with contextlib.suppress(ProtocolError):
            peer.send(number, reply)

    def advance(event: events.RequestReceived | events.DataReceived | events.StreamEnded) -> None:
        request = peer.messages[event.stream_id]
        if not (method := streaming.get(request.get(":path"))):
            if isinstance(event, events.RequestReceived if request.get(":method") == "CONNECT" else events.StreamEnded):
                tasks.append(asyncio.create_task(respond(event.stream_id)))
        elif isinstance(event, events.RequestReceived):
            peer.h2.send_headers(event.stream_id, [(":status", "200"), ("content-type", "application/grpc")])
        elif isinstance(event, events.DataReceived):
            messages, request.body = protobuf.unframe(request.body)
            for message in messages:
                if on_message:
                    on_message(request, message)
                peer.h2.send_data(event.stream_id, protobuf.frame(method(message)))
        else:
            peer.h2.send_headers(event.stream_id, [("grpc-status", "0")], end_stream=True)

    try:
        while True:
            for event in await peer.receive():
                if isinstance(event, events.RequestReceived | events.DataReceived | events.StreamEnded):
                    # Envoy may have reset the stream.
                    with contextlib.suppress(ProtocolError):
                        advance(event)
    except ProtocolError as error:
        raise EOFError(f"HTTP/2: {error!r}") from error
    finally:
        for task in tasks:
            task.cancel()
