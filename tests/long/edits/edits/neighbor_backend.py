"""The backend of the neighbors. It echoes each WebSocket or gRPC message."""

from edits.neighbor_route import STREAM_PATH
from gateway_testing.mocks import services
from gateway_testing.net import http1, http2, websocket
from gateway_testing.net.message import Message, response
from gateway_testing.net.stream import Stream


async def _unary(_: Message) -> Message:
    return services.grpc_response(b"")


async def _serve_websocket(stream: Stream) -> None:
    await http1.read_request(stream)
    http1.write_response(stream, response(101, websocket.RESPONSE_HEADERS))
    while True:
        stream.write(websocket.server_frame(await websocket.read(stream)))


async def serve(stream: Stream) -> None:
    """Serves HTTP/1.1 and h2c."""
    if await stream.peek(4) == b"PRI ":
        await http2.serve(stream, _unary, {STREAM_PATH: lambda message: message})
    else:
        await _serve_websocket(stream)
