"""The WebSocket handshake, and text messages of up to 125 bytes (RFC 6455)."""

import itertools
import os

from gateway_testing.net.stream import Stream

_UPGRADE = {"connection": "upgrade", "upgrade": "websocket"}
# The key and its hash are the example of the RFC.
REQUEST_HEADERS = _UPGRADE | {"sec-websocket-version": "13", "sec-websocket-key": "dGhlIHNhbXBsZSBub25jZQ=="}
RESPONSE_HEADERS = _UPGRADE | {"sec-websocket-accept": "s3pPLMBiTxaQ9kYGzzhZRbK+xOo="}
FINAL_TEXT, MASKED = 0x81, 0x80


def _masked(data: bytes, mask: bytes) -> bytes:
    return bytes(byte ^ key for byte, key in zip(data, itertools.cycle(mask)))


def client_frame(message: bytes) -> bytes:
    """A message as a client sends it."""
    mask = os.urandom(4)
    return bytes([FINAL_TEXT, MASKED | len(message)]) + mask + _masked(message, mask)


def server_frame(message: bytes) -> bytes:
    """A message as a server sends it."""
    return bytes([FINAL_TEXT, len(message)]) + message


async def read(stream: Stream) -> bytes:
    """The next message of a client or a server."""
    _, size = await stream.exactly(2)
    mask = await stream.exactly(4) if size & MASKED else bytes(4)
    return _masked(await stream.exactly(size & ~MASKED), mask)
