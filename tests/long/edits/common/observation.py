"""What clients on new connections and `status` show of an installation. It needs no records of the backends."""

import asyncio
import contextlib
import functools
import socket
import ssl
from collections.abc import Collection, Mapping
from dataclasses import dataclass

from aioquic.quic.configuration import QuicConfiguration
from cryptography import x509
from cryptography.hazmat.primitives import hashes

from common.installation import Installation
from gateway_testing.client import PROXIED_CLIENT
from gateway_testing.data import Json
from gateway_testing.net import http1, http3
from gateway_testing.net.connection import BROKEN
from gateway_testing.net.message import Message, joined, request

# The values of these response headers are compared. For all others, only the name is.
VALUED_HEADERS = ("x-version", "x-policy")
# `connection` only shows whether a listener drains.
IGNORED_HEADERS = (":status", "connection")


@dataclass(frozen=True)
class Request:
    """The protocol is HTTP, HTTPS, HTTP3, TLS, TCP or UDP.

    `port` is counted from the installation's first port, and `where` is its name in a report.
    """

    protocol: str
    host: str
    path: str
    port: int
    where: str
    has_proxy_header: bool = False

    def __str__(self) -> str:
        text = f"{self.protocol} {self.host}{self.path} at {self.where}"
        return f"{text} with the PROXY protocol" if self.has_proxy_header else text

    @property
    def has_tls(self) -> bool:
        """Whether it uses TLS over TCP."""
        return self.protocol in ("HTTPS", "TLS")


@dataclass
class Response:
    """The status is 0 without an HTTP response."""

    status: int = 0
    backend: str = ""
    certificate: str = ""
    headers: str = ""

    def read(self, reply: Message) -> None:
        """Adds an HTTP response."""
        self.status = reply.status
        self.backend = reply.get("x-backend")
        headers = []
        for name, value in sorted(joined(reply.headers).items()):
            if name in VALUED_HEADERS:
                headers.append(f"{name}={value}")
            elif name not in IGNORED_HEADERS:
                headers.append(name)
        self.headers = " ".join(headers)


@dataclass(frozen=True)
class Subject:
    """What a row of `status` is about."""

    kind: str
    namespace: str
    name: str
    parent: str = ""

    @classmethod
    def of_row(cls, row: Json, parent: str = "") -> Subject:
        return cls(row["object"]["kind"], row["object"].get("namespace", ""), row["object"]["name"], parent)

    def __str__(self) -> str:
        text = f"{self.kind} {self.namespace}/{self.name}"
        return f"{text} at {self.parent}" if self.parent else text


def changes[Key](
    old: Mapping[Key, object], new: Mapping[Key, object], when: str, exempt: Collection[object] = ()
) -> list[str]:
    """One line for each key that has different values. `when` introduces the new value."""
    keys = [key for key in {**old, **new} if key not in exempt and old.get(key) != new.get(key)]
    return [f"{key}: {old.get(key)}, and {when} {new.get(key)}" for key in keys]


@dataclass(frozen=True)
class Observation:
    """The responses, and the statuses that a suite compares."""

    responses: dict[Request, Response]
    statuses: dict[Subject, str]

    def differences(self, other: Observation, when: str, exempt: Collection[Request | Subject] = ()) -> list[str]:
        """One line for each response and status that differs."""
        found = changes(self.responses, other.responses, when, exempt)
        return found + changes(self.statuses, other.statuses, when, exempt)


@functools.cache
def _client_context() -> ssl.SSLContext:
    """The certificates are compared, so they aren't verified."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname = False
    context.verify_mode = ssl.CERT_NONE
    return context


def _describe_certificate(der: bytes) -> str:
    certificate = x509.load_der_x509_certificate(der)
    return f"{certificate.subject.rfc4514_string()} {certificate.fingerprint(hashes.SHA256()).hex()[:12]}"


async def _over_udp(port: int, response: Response) -> None:
    with socket.socket(type=socket.SOCK_DGRAM) as client:
        client.setblocking(False)
        client.connect(("127.0.0.1", port))
        client.send(b"ping")
        response.backend = (await asyncio.get_running_loop().sock_recv(client, 100)).decode()


async def _over_quic(sent: Request, port: int, response: Response) -> None:
    configuration = QuicConfiguration(alpn_protocols=["h3"], server_name=sent.host, verify_mode=ssl.CERT_NONE)
    message = request(sent.host, sent.path)
    message.headers.append((":scheme", "https"))
    response.read(await http3.exchange(port, configuration, message))


async def _over_tcp(installation: Installation, sent: Request, port: int, response: Response) -> None:
    with contextlib.closing(await installation.connect(port)) as stream:
        if sent.has_proxy_header:
            stream.write(f"PROXY TCP4 {PROXIED_CLIENT} 127.0.0.1 40000 {port}\r\n".encode())
        if sent.has_tls:
            await stream.start_tls(_client_context(), sent.host)
        if stream.tls and (der := stream.tls.getpeercert(binary_form=True)):
            response.certificate = _describe_certificate(der)
        response.read(await http1.exchange(stream, request(sent.host, sent.path)))


async def send(installation: Installation, sent: Request, seconds: float) -> Response:
    """Sends the request once. If the connection fails, the response has what the client saw until then.

    UDP and HTTP/3 need a standalone installation.
    """
    port = installation.first_port + sent.port
    response = Response()
    if sent.protocol == "UDP":
        exchange = _over_udp(port, response)
    elif sent.protocol == "HTTP3":
        exchange = _over_quic(sent, port, response)
    else:
        exchange = _over_tcp(installation, sent, port, response)
    with contextlib.suppress(*BROKEN):
        await asyncio.wait_for(exchange, seconds)
    return response


async def send_all(installation: Installation, requests: list[Request], seconds: float) -> dict[Request, Response]:
    """Sends the requests at once."""
    responses = await asyncio.gather(*(send(installation, each, seconds) for each in requests))
    return dict(zip(requests, responses, strict=True))
