"""The part of HTTP/1.1 that the clients and the fault proxy need."""

import asyncio
import ssl
from collections.abc import AsyncIterator, Mapping
from dataclasses import dataclass

# What a broken connection or a timeout raises.
BROKEN = (OSError, EOFError, asyncio.TimeoutError)
LAST_CHUNK = b"0\r\n\r\n"


@dataclass(frozen=True)
class Head:
    """The start line and the headers of a request or a response."""

    raw: bytes
    words: list[str]
    headers: dict[str, str]

    @property
    def status(self) -> int:
        return int(self.words[1])

    @property
    def chunked(self) -> bool:
        return self.headers.get("transfer-encoding") == "chunked"


async def read_head(reader: asyncio.StreamReader) -> Head:
    raw = await reader.readuntil(b"\r\n\r\n")
    first, *lines = raw.decode("latin-1").strip().split("\r\n")
    fields = (line.partition(":") for line in lines)
    return Head(raw, first.split(" "), {name.lower(): value.strip() for name, _, value in fields})


async def read_parts(reader: asyncio.StreamReader, head: Head) -> AsyncIterator[bytes]:
    if not head.chunked:
        yield await reader.readexactly(int(head.headers.get("content-length", 0)))
        return
    while size := int(await reader.readuntil(b"\r\n"), 16):
        yield (await reader.readexactly(size + 2))[:-2]
    await reader.readexactly(2)


async def read_body(reader: asyncio.StreamReader, head: Head) -> bytes:
    return b"".join([part async for part in read_parts(reader, head)])


async def read_lines(reader: asyncio.StreamReader, head: Head) -> AsyncIterator[bytes]:
    """Yields the body of a watch in parts that each hold one or more whole lines."""
    rest = b""
    async for part in read_parts(reader, head):
        lines, newline, rest = (rest + part).rpartition(b"\n")
        if newline:
            yield lines + newline


def chunk(data: bytes) -> bytes:
    return b"%x\r\n%b\r\n" % (len(data), data) if data else b""


def framed(head: Head, body: bytes) -> bytes:
    """The message as it is sent."""
    return head.raw + (chunk(body) + LAST_CHUNK if head.chunked else body)


class Connection:
    """A client connection that opens on first use. It never retries a request."""

    def __init__(self, address: str, port: int, tls: ssl.SSLContext | None = None, name: str | None = None) -> None:
        self.address, self.port, self.tls, self.name = address, port, tls, name
        self.streams: tuple[asyncio.StreamReader, asyncio.StreamWriter] | None = None

    async def open(self) -> tuple[asyncio.StreamReader, asyncio.StreamWriter]:
        if self.streams is None:
            self.streams = await asyncio.open_connection(
                self.address, self.port, ssl=self.tls, server_hostname=self.name
            )
        return self.streams

    async def send(
        self, method: str, path: str, headers: Mapping[str, str], body: bytes = b""
    ) -> tuple[Head, asyncio.StreamReader]:
        reader, writer = await self.open()
        fields = "".join(f"{name}: {value}\r\n" for name, value in {**headers, "content-length": len(body)}.items())
        writer.write(f"{method} {path} HTTP/1.1\r\n{fields}\r\n".encode() + body)
        return await read_head(reader), reader

    async def request(
        self, method: str, path: str, headers: Mapping[str, str], body: bytes = b"", seconds: float = 30
    ) -> tuple[Head, bytes]:
        async def exchange() -> tuple[Head, bytes]:
            head, reader = await self.send(method, path, headers, body)
            return head, await read_body(reader, head)

        try:
            head, content = await asyncio.wait_for(exchange(), seconds)
        except BaseException:
            self.close()
            raise
        if head.headers.get("connection") == "close":
            self.close()
        return head, content

    def close(self) -> None:
        if self.streams:
            self.streams[1].transport.abort()
        self.streams = None
