"""HTTP/1. The tests need the case of header names, trailers and HTTP/1.0, which client libraries hide."""

import contextlib
import re
from collections.abc import AsyncIterator

from gateway_testing.net.message import Handler, Headers, Message
from gateway_testing.net.stream import Stream

REQUEST_LINE = re.compile(r"(\S+) (.+) HTTP/(1\.[01])")
LAST_CHUNK = b"0\r\n\r\n"


def _header(line: str) -> tuple[str, str]:
    name, _, value = line.partition(":")
    return name, value.strip()


async def _read_head(stream: Stream) -> tuple[str, Headers]:
    start, *lines = (await stream.until(b"\r\n\r\n")).split("\r\n")
    return start, [_header(line) for line in lines]


async def read_request_head(stream: Stream) -> Message:
    """The next request, without its body."""
    start, headers = await _read_head(stream)
    if not (line := REQUEST_LINE.fullmatch(start)):
        raise ValueError(f"{start!r} is no request line")
    method, path, version = line.groups()
    request = Message([(":method", method), (":path", path), *headers], version=version)
    request.headers.append((":authority", request.get("host")))
    return request


async def read_response_head(stream: Stream) -> Message:
    """The next response, without its body."""
    start, headers = await _read_head(stream)
    return Message([(":status", start.split()[1]), *headers])


def _is_chunked(message: Message) -> bool:
    return message.get("transfer-encoding") == "chunked"


async def read_parts(stream: Stream, message: Message) -> AsyncIterator[bytes]:
    """Yields each chunk of the body when it arrives, and then adds the trailers to the message."""
    if not _is_chunked(message):
        yield await stream.exactly(int(message.get("content-length") or 0))
        return
    while size := int(await stream.until(b"\r\n"), 16):
        yield (await stream.exactly(size + 2))[:-2]
    while line := await stream.until(b"\r\n"):
        message.trailers.append(_header(line))


async def read_body(stream: Stream, message: Message) -> Message:
    """Adds the body and the trailers to the message, and returns it."""
    message.body = b"".join([part async for part in read_parts(stream, message)])
    return message


async def read_request(stream: Stream) -> Message:
    """The next request, with its body."""
    return await read_body(stream, await read_request_head(stream))


def chunk(data: bytes) -> bytes:
    """A part of a chunked body."""
    return b"%x\r\n%b\r\n" % (len(data), data) if data else b""


def _lines(headers: Headers) -> bytes:
    return "".join([f"{name}: {value}\r\n" for name, value in headers if name[0] != ":"]).encode() + b"\r\n"


def _headers_and_body(message: Message) -> bytes:
    if not message.trailers and not _is_chunked(message):
        return _lines(message.headers) + message.body
    headers = [each for each in message.headers if each[0].lower() not in ("content-length", "transfer-encoding")]
    headers.append(("transfer-encoding", "chunked"))
    return _lines(headers) + chunk(message.body) + b"0\r\n" + _lines(message.trailers)


def write_request(stream: Stream, request: Message) -> None:
    """Sends a request, and adds its Host header if that is missing."""
    method, host = request.get(":method"), request.get(":authority")
    start = f"{method} {host if method == 'CONNECT' else request.get(':path')} HTTP/{request.version}\r\n"
    if host and not request.get("host"):
        start += f"host: {host}\r\n"
    stream.write(start.encode() + _headers_and_body(request))


def _status_line(reply: Message) -> bytes:
    return b"HTTP/1.1 %d Status\r\n" % reply.status


def write_response_head(stream: Stream, reply: Message) -> None:
    """Sends the start of a response. The caller sends the body."""
    stream.write(_status_line(reply) + _lines(reply.headers))


def write_response(stream: Stream, reply: Message) -> None:
    """Sends a response, and adds its length if that is missing."""
    if reply.status not in (101, 204) and not reply.get("content-length"):
        reply.headers.append(("content-length", str(len(reply.body))))
    stream.write(_status_line(reply) + _headers_and_body(reply))


async def exchange(stream: Stream, request: Message) -> Message:
    """Sends a request and reads its response."""
    write_request(stream, request)
    reply = await read_response_head(stream)
    if reply.status == 101 or request.get(":method") in ("CONNECT", "HEAD"):
        return reply
    await read_body(stream, reply)
    if reply.get("connection") == "close" and not reply.get("content-length") and not _is_chunked(reply):
        with contextlib.suppress(EOFError):
            while True:
                reply.body += await stream.some()
    return reply


async def serve(stream: Stream, handler: Handler) -> None:
    """Responds to requests until the connection closes."""
    while True:
        write_response(stream, await handler(await read_request(stream)))
