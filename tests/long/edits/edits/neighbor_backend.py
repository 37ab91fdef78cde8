"""The backend of the neighbors. It echoes each WebSocket or gRPC message."""

import asyncio
import contextlib

from edits import websocket
from edits.neighbor_route import STREAM_PATH
from pairs.mocks import services
from pairs.net import http1, http2
from pairs.net.message import Message, response
from pairs.net.stream import Stream


async def _unary(_: Message) -> Message:
    return services.grpc_response(b"")


async def _serve_websocket(stream: Stream) -> None:
    await http1.read_request(stream)
    http1.write_response(stream, response(101, websocket.RESPONSE_HEADERS))
    while True:
        stream.write(websocket.server_frame(await websocket.read(stream)))


async def _accept(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    stream = Stream(reader, writer)
    with contextlib.closing(stream), contextlib.suppress(EOFError, OSError, asyncio.CancelledError):
        if await stream.peek(4) == b"PRI ":
            await http2.serve(stream, _unary, {STREAM_PATH: lambda message: message})
        else:
            await _serve_websocket(stream)


async def start(port: int) -> asyncio.Server:
    """Serves HTTP/1.1 and h2c on one port."""
    return await asyncio.start_server(_accept, "127.0.0.1", port, backlog=1024)
