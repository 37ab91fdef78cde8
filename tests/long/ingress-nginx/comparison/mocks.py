"""The backends and the auth service. They keep each request that they get."""

import asyncio
from dataclasses import dataclass, field
from weakref import WeakKeyDictionary

from comparison.credentials import Credentials
from gateway_testing.net import http1, http2
from gateway_testing.net.message import Headers, Message, joined
from gateway_testing.net.stream import Stream

# The names of the cookies that the mocks set.
COOKIES = ("renewed", "app")

# How long a backend waits with `X-Mock: slow`, unless the proxy gives up.
SLOW_SECONDS = 3

_TLS_HANDSHAKE = b"\x16"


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


async def _sends_more(stream: Stream) -> bool:
    """Whether the proxy sends more before a slow backend responds. Raises EOFError if it closes the connection."""
    try:
        await asyncio.wait_for(stream.peek(1), SLOW_SECONDS)
    except TimeoutError:
        return False
    return True


class Mocks:
    def __init__(self, credentials: Credentials) -> None:
        self.hits: list[Hit] = []
        self._server_names: WeakKeyDictionary[object, str] = WeakKeyDictionary()
        self._context = credentials.backend_context()
        self._context.sni_callback = self._keep_server_name

    def _keep_server_name(self, connection: object, name: str | None, _context: object) -> None:
        self._server_names[connection] = name or "no server name"

    async def serve(self, place: Place, stream: Stream) -> None:
        """Responds, with or without TLS, until the proxy closes the connection. The hits show how far it got."""
        facts = {}
        if await stream.peek(1) == _TLS_HANDSHAKE:
            await stream.start_tls(self._context)
        if stream.tls:
            certificate = "a client certificate" if stream.tls.getpeercert() else "no client certificate"
            facts["tls"] = f"{self._server_names[stream.tls]}, {certificate}"

        async def respond_to_http2(_: Message) -> Message:
            self.hits.append(Hit(place, facts | {"version": "HTTP/2.0"}))
            return Message([(":status", "200")])

        if await stream.peek(4) == b"PRI ":
            await http2.serve(stream, respond_to_http2, {})
        else:
            await self._serve_http1(stream, place, facts)

    async def _serve_http1(self, stream: Stream, place: Place, facts: dict[str, str]) -> None:
        while True:
            request = await http1.read_request_head(stream)
            method, target = request.get(":method"), request.get(":path")
            headers = joined([(name, value) for name, value in request.headers if not name.startswith(":")])
            hit = Hit(place, facts | {"method": method, "path": target, "version": f"HTTP/{request.version}"}, headers)
            self.hits.append(hit)
            if size := len((await http1.read_body(stream, request)).body):
                hit.facts["body size"] = str(size)

            if place.is_auth:
                status, response = _auth_response(method, target, headers)
            elif headers.get("x-mock") == "slow" and await _sends_more(stream):
                return
            else:
                status, response = _backend_response(headers)
            http1.write_response(stream, Message([(":status", str(status)), *response]))
            if status == 101 or request.version == "1.0" or headers.get("connection") == "close":
                return
