"""HTTP/3."""

import asyncio
import contextlib
import logging
import socket
from collections.abc import Callable

from aioquic.asyncio.protocol import QuicConnectionProtocol
from aioquic.asyncio.server import QuicServer
from aioquic.h3.connection import H3Connection
from aioquic.h3.events import DataReceived, HeadersReceived
from aioquic.h3.exceptions import InvalidConnectionStateError, InvalidStreamStateError
from aioquic.quic.configuration import QuicConfiguration
from aioquic.quic.connection import QuicConnection
from aioquic.quic.events import ConnectionTerminated, QuicEvent, StreamDataReceived, StreamReset

from gateway_testing.net.message import Handler, Message, decoded, encoded

# aioquic logs each failed handshake, which many clients cause on purpose.
logging.getLogger("quic").setLevel(logging.CRITICAL)


class _Peer(QuicConnectionProtocol):
    """Calls `received` with each complete message, or with None if the stream or the connection fails.

    A CONNECT request is complete with its headers. The data of its tunnel is ignored.
    """

    def __init__(self, quic: QuicConnection, received: Callable[[_Peer, int, Message | None], None]) -> None:
        super().__init__(quic)
        self._h3 = H3Connection(quic)
        self._received = received
        self._messages: dict[int, Message] = {}
        self._tunnels: set[int] = set()

    def send(self, number: int, message: Message) -> None:
        self._h3.send_headers(number, encoded(message.headers), end_stream=not message.body and not message.trailers)
        if message.body:
            self._h3.send_data(number, message.body, end_stream=not message.trailers)
        if message.trailers:
            self._h3.send_headers(number, encoded(message.trailers), end_stream=True)
        self.transmit()

    def quic_event_received(self, event: QuicEvent) -> None:
        ended = set()
        for part in self._h3.handle_event(event):
            if isinstance(part, HeadersReceived | DataReceived) and part.stream_id not in self._tunnels:
                message = self._messages.setdefault(part.stream_id, Message(version="3"))
                if isinstance(part, DataReceived):
                    message.body += part.data
                else:
                    (message.trailers if message.headers else message.headers).extend(decoded(part.headers))
                if message.get(":method") == "CONNECT":
                    self._tunnels.add(part.stream_id)
                if part.stream_ended or part.stream_id in self._tunnels:
                    ended.add(part.stream_id)
        if isinstance(event, StreamDataReceived) and event.end_stream and event.stream_id in self._messages:
            ended.add(event.stream_id)
        for number in ended:
            self._received(self, number, self._messages.pop(number))
        if isinstance(event, ConnectionTerminated | StreamReset):
            self._received(self, 0, None)

    def error_received(self, exc: Exception) -> None:
        self._received(self, 0, None)


async def exchange(port: int, configuration: QuicConfiguration, request: Message) -> Message:
    """Sends a request over a new connection and reads its response."""
    replies: asyncio.Queue[Message | None] = asyncio.Queue()
    address = ("127.0.0.1", port)
    # A connected socket reports a closed port at once.
    transport, peer = await asyncio.get_running_loop().create_datagram_endpoint(
        lambda: _Peer(QuicConnection(configuration=configuration), lambda _, __, reply: replies.put_nowait(reply)),
        remote_addr=address,
    )
    try:
        peer.connect(address, transmit=False)
        peer.send(0, request)
        if reply := await replies.get():
            return reply
        raise EOFError("the QUIC connection or stream failed")
    finally:
        peer.close()
        transport.close()


async def serve(bound: socket.socket, configuration: QuicConfiguration, handler: Handler) -> QuicServer:
    """Starts a server on a UDP socket."""
    tasks: list[asyncio.Task[None]] = []

    async def respond(peer: _Peer, number: int, request: Message) -> None:
        reply = await handler(request)
        # Envoy may have reset the stream, or closed the connection.
        with contextlib.suppress(InvalidStreamStateError, InvalidConnectionStateError):
            peer.send(number, reply)

    def received(peer: _Peer, number: int, request: Message | None) -> None:
        if request:
            tasks.append(asyncio.create_task(respond(peer, number, request)))

    _, server = await asyncio.get_running_loop().create_datagram_endpoint(
        lambda: QuicServer(configuration=configuration, create_protocol=lambda quic, **_: _Peer(quic, received)),
        sock=bound,
    )
    return server
