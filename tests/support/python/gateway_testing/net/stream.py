"""A connection that can start TLS after a PROXY header, and that a server can peek into."""

import asyncio
import ssl


class Stream:
    """Reads raise EOFError when the peer has closed the connection."""

    def __init__(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        self._reader, self.writer = reader, writer
        self._incoming, self._outgoing = ssl.MemoryBIO(), ssl.MemoryBIO()
        self._buffer = bytearray()
        self.tls: ssl.SSLObject | None = None

    async def start_tls(self, context: ssl.SSLContext, server_name: str | None = None) -> None:
        """Shakes hands as a client if there is a server name, and otherwise as a server."""
        self._incoming.write(self._buffer)
        self._buffer.clear()
        self.tls = context.wrap_bio(self._incoming, self._outgoing, server_name is None, server_name)
        while True:
            try:
                self.tls.do_handshake()
                self.writer.write(self._outgoing.read())
                return
            except ssl.SSLWantReadError:
                self.writer.write(self._outgoing.read())
                self._incoming.write(await self._receive())

    async def _receive(self) -> bytes:
        if data := await self._reader.read(1 << 16):
            return data
        raise EOFError("the connection was closed")

    async def _fill(self) -> None:
        while self.tls:
            try:
                if not (data := self.tls.read(1 << 16)):
                    raise EOFError("the connection was closed")
                self._buffer += data
                return
            except ssl.SSLWantReadError:
                self._incoming.write(await self._receive())
        self._buffer += await self._receive()

    async def peek(self, size: int) -> bytes:
        """The next bytes, which stay unread."""
        while len(self._buffer) < size:
            await self._fill()
        return bytes(self._buffer[:size])

    async def exactly(self, size: int) -> bytes:
        """Reads that many bytes."""
        data = await self.peek(size)
        del self._buffer[:size]
        return data

    async def some(self) -> bytes:
        """Reads at least one byte."""
        await self.peek(1)
        return await self.exactly(len(self._buffer))

    async def until(self, separator: bytes) -> str:
        """Reads past the separator, and returns the text before it."""
        while (end := self._buffer.find(separator)) < 0:
            await self._fill()
        return (await self.exactly(end + len(separator)))[:end].decode("latin-1")

    @property
    def has_ended(self) -> bool:
        """Whether either side has closed the connection."""
        return self.writer.is_closing() or self._reader.at_eof()

    def write(self, data: bytes) -> None:
        """Sends the data, unless the connection is closed."""
        if not data or self.writer.is_closing():
            return
        if self.tls:
            self.tls.write(data)
            data = self._outgoing.read()
        self.writer.write(data)

    def close(self) -> None:
        """Closes the connection."""
        self.writer.close()

    def abort(self) -> None:
        """Closes the connection without sending what is still buffered."""
        self.writer.transport.abort()
