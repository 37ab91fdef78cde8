"""HTTP/1. The probes need the case of header names, trailers and HTTP/1.0, which client libraries hide."""

import contextlib

from pairs.net.message import Handler, Headers, Message
from pairs.net.stream import Stream


async def _read_headers(stream: Stream) -> Headers:
    headers = []
    while line := await stream.line():
        name, _, value = line.partition(":")
        headers.append((name, value.strip()))
    return headers


async def _read_body(stream: Stream, message: Message) -> None:
    if message.get("transfer-encoding") != "chunked":
        message.body = await stream.exactly(int(message.get("content-length") or 0))
        return
    while size := int(await stream.line(), 16):
        message.body += (await stream.exactly(size + 2))[:-2]
    message.trailers = await _read_headers(stream)


def _lines(headers: Headers) -> bytes:
    return "".join(f"{name}: {value}\r\n" for name, value in headers if name[0] != ":").encode() + b"\r\n"


def _encode(start: str, message: Message) -> bytes:
    headers, body = message.headers, message.body
    if message.trailers:
        headers = [(name, value) for name, value in headers if name != "content-length"]
        headers.append(("transfer-encoding", "chunked"))
        body = (b"%x\r\n%b\r\n" % (len(body), body) if body else b"") + b"0\r\n" + _lines(message.trailers)
    return start.encode() + b"\r\n" + _lines(headers) + body


async def exchange(stream: Stream, request: Message) -> Message:
    """Sends a request and reads its response."""
    method, host = request.get(":method"), request.get(":authority")
    start = f"{method} {host if method == 'CONNECT' else request.get(':path')} HTTP/{request.version}"
    stream.write(_encode(f"{start}\r\nhost: {host}" if host else start, request))
    status = (await stream.line()).split()[1]
    reply = Message([(":status", status), *await _read_headers(stream)])
    if status == "101" or method == "CONNECT":
        return reply
    await _read_body(stream, reply)
    if reply.get("connection") == "close" and not reply.get("content-length") and not reply.get("transfer-encoding"):
        with contextlib.suppress(EOFError):
            while True:
                reply.body += await stream.some()
    return reply


async def read_request(stream: Stream) -> Message:
    """The next request, with its body."""
    method, path, _ = (await stream.line()).split()
    request = Message([(":method", method), (":path", path), *await _read_headers(stream)])
    request.headers.append((":authority", request.get("host")))
    await _read_body(stream, request)
    return request


def write_response(stream: Stream, reply: Message) -> None:
    """Sends a response, and adds its length if that is missing."""
    if reply.get(":status") != "101" and not reply.get("content-length"):
        reply.headers.append(("content-length", str(len(reply.body))))
    stream.write(_encode(f"HTTP/1.1 {reply.get(':status')} Status", reply))


async def serve(stream: Stream, handler: Handler) -> None:
    """Responds to requests until the connection closes."""
    while True:
        write_response(stream, await handler(await read_request(stream)))
