"""The protobuf wire format and gRPC framing, for the few small messages of the tests."""

from collections.abc import Iterator

# The number of bytes of a value, by its wire type.
FIXED_WIDTHS = {1: 8, 5: 4}


def _varint(number: int) -> bytes:
    return bytes([number]) if number < 128 else bytes([number & 127 | 128]) + _varint(number >> 7)


def _read_varint(data: bytes, at: int) -> tuple[int, int]:
    number = shift = 0
    while True:
        number |= (data[at] & 127) << shift
        at, shift = at + 1, shift + 7
        if data[at - 1] < 128:
            return number, at


def field(number: int, *parts: bytes | str) -> bytes:
    """A string, bytes or message field."""
    value = b"".join(part.encode() if isinstance(part, str) else part for part in parts)
    return _varint(number << 3 | 2) + _varint(len(value)) + value


def integer(number: int, value: int) -> bytes:
    """An integer, enum or boolean field."""
    return _varint(number << 3) + _varint(value)


def fields(message: bytes) -> Iterator[tuple[int, bytes]]:
    """The string, bytes and message fields of a message."""
    at = 0
    while at < len(message):
        tag, at = _read_varint(message, at)
        if tag & 7 in FIXED_WIDTHS:
            at += FIXED_WIDTHS[tag & 7]
            continue
        size, at = _read_varint(message, at)
        if tag & 7 == 2:
            yield tag >> 3, message[at : at + size]
            at += size


def frame(message: bytes) -> bytes:
    """A message as gRPC sends it."""
    return b"\0" + len(message).to_bytes(4, "big") + message


def unframe(data: bytes) -> tuple[list[bytes], bytes]:
    """The complete gRPC messages in `data`, and the remaining bytes."""
    messages = []
    while len(data) >= 5 and len(data) >= (end := 5 + int.from_bytes(data[1:5], "big")):
        messages.append(data[5:end])
        data = data[end:]
    return messages, data
