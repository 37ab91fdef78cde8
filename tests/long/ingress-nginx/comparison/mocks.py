"""The backends and the auth service. They keep each request that they get."""

import contextlib
import http.client
import select
import socket
import ssl
from dataclasses import dataclass, field
from io import BufferedIOBase
from weakref import WeakKeyDictionary

from comparison.credentials import Credentials

Headers = list[tuple[str, str]]

# The names of the cookies that the mocks set.
COOKIES = ("renewed", "app")

# How long a backend waits with `X-Mock: slow`, unless the proxy gives up.
SLOW_SECONDS = 3

_TLS_HANDSHAKE = b"\x16"

# HTTP/2 frames (RFC 9113), and an entry of HPACK's static table.
_HEADERS_FRAME = 1
_SETTINGS_AND_ACK = bytes.fromhex("000000 04 00 00000000  000000 04 01 00000000")
_LAST_HEADERS = bytes.fromhex("000001 01 05")
_STATUS_200 = b"\x88"


@dataclass(frozen=True)
class Place:
    """One port of one pod, or of a server outside the cluster."""

    namespace: str
    service: str
    port: int
    pod: str

    @property
    def is_auth(self) -> bool:
        return self.service.partition(".")[0] == "auth"


@dataclass
class Hit:
    place: Place
    # What the connection and the request line show.
    facts: dict[str, str]
    headers: dict[str, str] = field(default_factory=dict)


def joined(headers: Headers) -> dict[str, str]:
    result: dict[str, str] = {}
    for name, value in headers:
        key = name.lower()
        result[key] = f"{result[key]},{value}" if key in result else value
    return result


def _auth_response(method: str, target: str, headers: dict[str, str]) -> tuple[int, Headers]:
    """The cookie `session` has the status, and `renew` asks for a Set-Cookie header."""
    cookies = dict(pair.strip().partition("=")[::2] for pair in headers.get("cookie", "").split(";"))
    has_token = headers.get("x-token") == "good" or headers.get("authorization") == "Bearer good"
    status = int(cookies.get("session", 200 if has_token else 401))
    path, _, query = target.partition("?")
    if path == "/only-get" and method != "GET":
        status = 200 if method == "OPTIONS" else 405
    elif status < 300 and "group=admins" in query and cookies.get("group") != "admins":
        status = 403

    response = [("Set-Cookie", "renewed=1; Path=/")] if "renew" in cookies else []
    if status < 300:
        response += [("X-User", "ann"), ("X-Groups", "dev, ops"), ("X-Blank", "")]
        response += [("Authorization", "Bearer from-auth"), ("X-Unlisted", "internal")]
    elif status < 400:
        response.append(("Location", "https://login.example.test/from-auth"))
    elif status == 401:
        response += [("WWW-Authenticate", 'Bearer realm="mock"'), ("X-Unlisted", "internal")]
    return status, response


def _backend_response(headers: dict[str, str]) -> tuple[int, Headers]:
    """The header X-Mock selects the response. The controller sends X-Code to the backend of error pages."""
    wish = headers.get("x-mock", "")
    if "x-code" in headers:
        return int(headers["x-code"]), []
    if headers.get("upgrade", "h2c") != "h2c":
        return 101, [("Upgrade", headers["upgrade"]), ("Connection", "upgrade")]
    if wish == "redirect":
        return 302, [("Location", "http://inner.example.test/next")]
    if wish == "cookie":
        return 200, [("Set-Cookie", "app=1; Domain=inner.example.test; Path=/inner")]
    if wish == "headers":
        own = [("X-Powered-By", "mock"), ("X-Frame-Options", "SAMEORIGIN"), ("Strict-Transport-Security", "max-age=5")]
        return 200, own
    if wish == "cors":
        return 200, [("Access-Control-Allow-Origin", "https://backend.example.test")]
    return int(wish) if wish.isdigit() else 200, []


def _body_size(reader: BufferedIOBase, headers: dict[str, str]) -> int:
    if headers.get("transfer-encoding") != "chunked":
        return len(reader.read(int(headers.get("content-length", 0))))
    total = 0
    while size := int(reader.readline(), 16):
        total += len(reader.read(size))
        reader.readline()
    reader.readline()
    return total


class Mocks:
    def __init__(self, credentials: Credentials) -> None:
        self.hits: list[Hit] = []
        self._server_names: WeakKeyDictionary[object, str] = WeakKeyDictionary()
        self._context = credentials.backend_context()
        self._context.sni_callback = self._keep_server_name

    def _keep_server_name(self, connection: object, name: str | None, _context: object) -> None:
        self._server_names[connection] = name or "no server name"

    def serve(self, connection: socket.socket, place: Place) -> None:
        """Responds, with or without TLS, until the proxy closes the connection."""
        # A proxy may close a connection at any point. The hits show how far it got.
        with contextlib.suppress(OSError, ValueError), connection:
            if connection.recv(1, socket.MSG_PEEK) != _TLS_HANDSHAKE:
                self._exchange(connection, place, {})
                return
            with self._context.wrap_socket(connection, server_side=True) as secured:
                self._exchange(secured, place, {"tls": self._describe(secured)})

    def _describe(self, connection: ssl.SSLSocket) -> str:
        certificate = "a client certificate" if connection.getpeercert() else "no client certificate"
        return f"{self._server_names[connection]}, {certificate}"

    def _exchange_http2(self, connection: socket.socket, reader: BufferedIOBase, hit: Hit) -> None:
        """Responds to each stream with 200, and decodes no header."""
        reader.read(len(b"\r\nSM\r\n\r\n"))
        connection.sendall(_SETTINGS_AND_ACK)
        while head := reader.read(9):
            reader.read(int.from_bytes(head[:3], "big"))
            if head[3] == _HEADERS_FRAME:
                self.hits.append(hit)
                connection.sendall(_LAST_HEADERS + head[5:] + _STATUS_200)

    def _exchange(self, connection: socket.socket, place: Place, facts: dict[str, str]) -> None:
        with connection.makefile("rb") as reader:
            while line := reader.readline().decode("latin-1").strip():
                method, _, rest = line.partition(" ")
                target, _, version = rest.rpartition(" ")
                if version == "HTTP/2.0":
                    self._exchange_http2(connection, reader, Hit(place, facts | {"version": version}))
                    return
                headers = joined(http.client.parse_headers(reader).items())
                hit = Hit(place, facts | {"method": method, "path": target, "version": version}, headers)
                self.hits.append(hit)
                if size := _body_size(reader, headers):
                    hit.facts["body size"] = str(size)

                if place.is_auth:
                    status, response = _auth_response(method, target, headers)
                elif headers.get("x-mock") == "slow" and select.select([connection], [], [], SLOW_SECONDS)[0]:
                    return
                else:
                    status, response = _backend_response(headers)
                if status not in (101, 204):
                    response.append(("Content-Length", "0"))
                lines = [f"HTTP/1.1 {status} Mock", *(f"{name}: {value}" for name, value in response), "", ""]
                connection.sendall("\r\n".join(lines).encode())
                if status == 101 or version == "HTTP/1.0" or headers.get("connection") == "close":
                    return
