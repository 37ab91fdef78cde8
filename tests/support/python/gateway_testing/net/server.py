"""Accepts the connections of a mock."""

import asyncio
import contextlib
from collections.abc import Awaitable, Callable

from gateway_testing.net import http1
from gateway_testing.net.message import Message, response
from gateway_testing.net.stream import Stream

Serve = Callable[[Stream], Awaitable[None]]


def accepting(serve: Serve) -> Callable[[asyncio.StreamReader, asyncio.StreamWriter], Awaitable[None]]:
    """The callback for an asyncio server. A client may close its connection at any point."""

    async def accept(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        with contextlib.closing(Stream(reader, writer)) as stream:
            with contextlib.suppress(EOFError, OSError, ValueError, asyncio.CancelledError):
                await serve(stream)

    return accept


async def start(port: int, serve: Serve) -> asyncio.Server:
    """Calls `serve` for each connection to a port on loopback."""
    return await asyncio.start_server(accepting(serve), "127.0.0.1", port, backlog=1024)


async def start_fixed(port: int, headers: dict[str, str] | None = None, body: bytes = b"") -> asyncio.Server:
    """Responds to each HTTP/1 request with 200."""

    async def respond(_: Message) -> Message:
        return response(200, headers, body)

    return await start(port, lambda stream: http1.serve(stream, respond))
