"""An HTTP message of any version."""

from collections.abc import Awaitable, Callable, Iterable, Mapping
from dataclasses import dataclass, field

Headers = list[tuple[str, str]]


@dataclass
class Message:
    """A request or a response. The start line of HTTP/1 is stored as pseudo-headers."""

    headers: Headers = field(default_factory=list)
    # Its `repr` would be slow and long for a large body.
    body: bytes = field(default=b"", repr=False)
    trailers: Headers = field(default_factory=list)
    version: str = "1.1"

    def get(self, name: str) -> str:
        """The values of a header joined by commas, or an empty string."""
        return ",".join([value for key, value in self.headers if key.lower() == name])

    @property
    def status(self) -> int:
        """The status of a response."""
        return int(self.get(":status"))


Handler = Callable[[Message], Awaitable[Message]]


def joined(headers: Headers) -> dict[str, str]:
    """The headers by lowercase name, with repeated values joined by commas."""
    values: dict[str, list[str]] = {}
    for name, value in headers:
        values.setdefault(name.lower(), []).append(value)
    return {name: ",".join(parts) for name, parts in values.items()}


def encoded(headers: Headers) -> list[tuple[bytes, bytes]]:
    """The headers as HTTP/2 and HTTP/3 send them."""
    return [(name.lower().encode(), value.encode()) for name, value in headers]


def decoded(headers: Iterable[tuple[bytes, bytes]]) -> Headers:
    """The headers that HTTP/2 or HTTP/3 received."""
    return [(name.decode("latin-1"), value.decode("latin-1")) for name, value in headers]


def request(
    host: str, path: str = "/", headers: Mapping[str, str] | None = None, method: str = "GET", body: bytes = b""
) -> Message:
    """A request without trailers."""
    length = [("content-length", str(len(body)))] if body else []
    return Message(
        [(":method", method), (":authority", host), (":path", path), *(headers or {}).items(), *length], body
    )


def response(status: int, headers: dict[str, str] | None = None, body: bytes = b"") -> Message:
    """A response without trailers."""
    return Message([(":status", str(status)), *(headers or {}).items()], body)
