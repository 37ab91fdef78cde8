"""Sends the request of a probe. samples/README.md lists the keys of a request."""

import asyncio
import contextlib
import functools
import ssl
import time
from dataclasses import dataclass
from pathlib import Path
from urllib.parse import parse_qs, quote, urlsplit

from aioquic.quic.configuration import QuicConfiguration

from gateway_testing.data import Json
from gateway_testing.net import http1, http2, http3, protobuf
from gateway_testing.net.message import Headers, Message, joined
from gateway_testing.net.stream import Stream

DEFAULT_PATH = "/pairs.Echo/Say"
PROXIED_CLIENT = "10.1.2.3"
# Seconds to wait for a response on a busy machine, and for what may never come.
PATIENCE = 40
SHORT_PATIENCE = 8
# The statuses of a request without a response.
CLOSED, TIMEOUT = "closed", "timeout"


def target(request: Json) -> str:
    """The path with the query."""
    query = "&".join(f"{name}={quote(value)}" for name, value in sorted((request.get("query") or {}).items()))
    return str(request.get("path", DEFAULT_PATH)) + (f"?{query}" if query else "")


def headers(request: Json) -> Headers:
    """The headers, without the pseudo-headers."""
    result: Headers = list(request.get("headers", {}).items())
    if cookies := request.get("cookies"):
        result.append(("cookie", "; ".join(f"{name}={value}" for name, value in cookies.items())))
    if request.get("grpc"):
        result += [("content-type", "application/grpc"), ("te", "trailers")]
    if size := request.get("padding"):
        result.append(("x-padding", "a" * size))
    if length := len(_body(request)):
        result.append(("content-length", str(length + request.get("withheld", 0))))
    return result


def _body(request: Json) -> bytes:
    text = str(request.get("body", "")).encode() * int(request.get("bodyRepeat", 1))
    return protobuf.frame(protobuf.field(1, text or "ping")) if request.get("grpc") else text


@functools.cache
def _context(folder: Path, certificate: str | None, protocol: str, newest: str | None) -> ssl.SSLContext:
    context = ssl.create_default_context(cafile=folder / "ca.pem")
    context.verify_flags = ssl.VERIFY_DEFAULT
    context.set_alpn_protocols([protocol])
    if certificate:
        context.load_cert_chain(folder / f"{certificate}.pem")
    if newest:
        context.maximum_version = ssl.TLSVersion[newest]
    return context


@dataclass(frozen=True)
class Client:
    """The client of one listener."""

    certificates: Path
    host: str
    port: int

    def authority(self, request: Json) -> str:
        """The Host header."""
        return str(request.get("host", self.host))

    async def send(self, request: Json, key: str) -> Json:
        """What the client sees. Its `status` is CLOSED or TIMEOUT if there is no response."""
        if request.get("login"):
            request = request | {"cookies": request.get("cookies", {}) | await self.log_in(request)}
        started = time.monotonic()
        patience = SHORT_PATIENCE if request.get("withheld") else PATIENCE
        try:
            reply, connection = await asyncio.wait_for(self._exchange(request, key), patience)
        except TimeoutError:
            return {"status": TIMEOUT}
        except (EOFError, OSError) as error:
            return {"status": CLOSED, "error": str(error)}
        return connection | {
            "status": reply.status,
            "headers": joined(reply.headers),
            "names": " ".join(name for name, _ in reply.headers),
            "cookies": dict(v.split(";")[0].split("=", 1) for n, v in reply.headers if n.lower() == "set-cookie"),
            "body": reply.body.decode("latin-1"),
            "trailers": joined(reply.trailers),
            "seconds": time.monotonic() - started,
        }

    async def log_in(self, request: Json) -> Json:
        """The cookies of an OIDC session. The provider's login page is skipped: its token endpoint accepts any code."""
        omitted = {"login", "path", "padding", "withheld", "grpc", "bodyRepeat"}
        kept = {name: request[name] for name in request.keys() - omitted}
        redirect = await self.send(kept, "login")
        query = parse_qs(urlsplit(redirect.get("headers", {}).get("location", "")).query)
        if "state" not in query:
            return {}
        callback = {
            "path": urlsplit(query["redirect_uri"][0]).path,
            "query": (kept.get("query") or {}) | {"code": "code", "state": query["state"][0]},
            "cookies": kept.get("cookies", {}) | redirect["cookies"],
        }
        return dict((await self.send(kept | callback, "login")).get("cookies", {}))

    def message(self, request: Json, key: str) -> Message:
        """The request as it is sent."""
        pseudo = {
            ":method": request.get("method", "GET"),
            ":scheme": "https" if request.get("tls") else "http",
            ":authority": self.authority(request),
            ":path": target(request),
        }
        message = Message([*pseudo.items(), *headers(request), ("x-probe", key)], _body(request))
        message.trailers, message.version = list(request.get("trailers", {}).items()), request.get("version", "1.1")
        return message

    async def _exchange(self, request: Json, key: str) -> tuple[Message, Json]:
        message = self.message(request, key)
        if request.get("quic"):
            configuration = QuicConfiguration(alpn_protocols=["h3"], server_name=self.host)
            configuration.verify_mode = ssl.CERT_NONE
            if certificate := request.get("certificate"):
                configuration.load_cert_chain(self.certificates / f"{certificate}.pem")
            return await http3.exchange(self.port, configuration, message), {}
        with contextlib.closing(Stream(*await asyncio.open_connection("127.0.0.1", self.port))) as stream:
            connection = await self.handshake(stream, request)
            if message.version != "2":
                return await http1.exchange(stream, message), connection
            client = http2.Client(stream)
            return await client.exchange(message), connection | {"maxStreams": client.max_streams}

    async def handshake(self, stream: Stream, request: Json) -> Json:
        """Sends the PROXY header and starts TLS, if the request needs these. Returns what was negotiated."""
        if request.get("proxy"):
            stream.write(f"PROXY TCP4 {PROXIED_CLIENT} 127.0.0.1 40000 {self.port}\r\n".encode())
        if request.get("tls"):
            protocol = "h2" if request.get("version") == "2" else "http/1.1"
            context = _context(self.certificates, request.get("certificate"), protocol, request.get("newestTls"))
            await stream.start_tls(context, self.host)
        if not (tls := stream.tls):
            return {}
        ticket = bool(tls.session and tls.session.has_ticket)
        return {
            "tls": {"version": tls.version(), "cipher": (tls.cipher() or [None])[0], "ticket": ticket},
            "alpn": tls.selected_alpn_protocol(),
        }


class Session:
    """One connection that sends the same request again and again. It opens with the first one, and never retries."""

    def __init__(self, client: Client, request: Json) -> None:
        self._client, self._request = client, request
        self._stream: Stream | None = None
        self._http2: http2.Client | None = None
        self.responses = 0
        self.usable = True

    @property
    def refused(self) -> bool:
        """Whether Envoy had announced that it would not process the latest request."""
        return self._http2 is not None and self._http2.refused

    async def send(self, key: str) -> Message:
        """The response, or a message with the status CLOSED or TIMEOUT."""
        try:
            reply = await asyncio.wait_for(self._exchange(self._client.message(self._request, key)), PATIENCE)
        except (EOFError, OSError) as error:
            self.close()
            return Message([(":status", TIMEOUT if isinstance(error, TimeoutError) else CLOSED)])
        self.responses += 1
        tunnel = reply.get(":status") == "101" or self._request.get("method") == "CONNECT"
        if tunnel or reply.get("connection") == "close" or (self._http2 and self._http2.going_away):
            self.close()
        return reply

    async def _exchange(self, message: Message) -> Message:
        if not self._stream:
            self._stream = Stream(*await asyncio.open_connection("127.0.0.1", self._client.port))
            await self._client.handshake(self._stream, self._request)
            self._http2 = http2.Client(self._stream) if message.version == "2" else None
        return await (self._http2.exchange(message) if self._http2 else http1.exchange(self._stream, message))

    def close(self) -> None:
        """Closes it for good."""
        self.usable = False
        if self._stream:
            self._stream.close()
