"""Sends a request to the proxy on loopback, and describes what the client and the mocks saw.

It uses a blocking socket, which can still read a response after the proxy has refused the rest of the body.
"""

import contextlib
import http.client
import re
import socket
import ssl
from dataclasses import replace

from cryptography import x509

from comparison.credentials import Credentials
from comparison.mocks import COOKIES, Hit, Mocks
from comparison.model import NO_RESPONSE, PLACEHOLDER, Observation, Request
from gateway_testing.net.message import joined

# It only ends a request that hangs.
TIMEOUT_SECONDS = 30

# These describe one hop or the proxy's product, or change with each response.
_UNOBSERVED = re.compile(
    r"connection|keep-alive|transfer-encoding|content-length|content-type|date|server|vary|x-envoy-.*"
)


def _without_chance(cookie: str) -> str:
    """A Set-Cookie value without a generated ID or a date, and with its attributes in one order."""
    pair, *attributes = (part.strip() for part in cookie.split(";"))
    name = pair.partition("=")[0]
    attributes = [re.sub(r"^expires=.*", "expires", attribute.lower()) for attribute in attributes]
    return "; ".join([pair if name in COOKIES else f"{name}=generated", *sorted(attributes)])


def _header_fields(label: str, headers: dict[str, str]) -> Observation:
    fields = {}
    for name, value in headers.items():
        if name == "x-request-id" and re.fullmatch(r"[0-9a-f-]{32,36}", value):
            fields[f"{label} {name}"] = "generated"
        elif name == "ssl-client-cert" and "BEGIN" in value:
            fields[f"{label} {name}"] = "a certificate"
        elif not _UNOBSERVED.fullmatch(name):
            fields[f"{label} {name}"] = value
    return fields


def _hit_fields(hit: Hit) -> Observation:
    place = hit.place
    name = f"{place.namespace}/{place.service}:{place.port}".lstrip("/")
    if place.is_auth:
        facts = {f"auth {fact}": value for fact, value in hit.facts.items()}
        return {"auth": name} | facts | _header_fields("asked", hit.headers)
    return {"backend": name} | hit.facts | _header_fields("sent", hit.headers)


def _message(request: Request) -> bytes:
    headers = {"Host": request.authority}
    if request.body_size or request.method == "POST":
        headers["Content-Length"] = str(request.body_size)
    headers.update(request.headers)
    lines = [f"{request.method} {request.target} HTTP/{request.version}"]
    lines += [f"{name}: {value}" for name, value in headers.items() if value != "<absent>"]
    return "\r\n".join([*lines, "", ""]).encode() + b"x" * request.body_size


def _certificate_name(connection: ssl.SSLSocket) -> str:
    certificate = x509.load_der_x509_certificate(connection.getpeercert(binary_form=True) or b"")
    name = str(certificate.subject.get_attributes_for_oid(x509.NameOID.COMMON_NAME)[0].value)
    return "self-signed" if certificate.subject == certificate.issuer else name


class Client:
    def __init__(self, credentials: Credentials, mocks: Mocks) -> None:
        self._credentials = credentials
        self._mocks = mocks

    def observe(self, request: Request, namespace: str) -> Observation:
        """The result has the placeholder for the scenario's namespace."""
        seen = self._repeat(request) if request.times > 1 else self._once(request)[0]
        return {name: value.replace(namespace, PLACEHOLDER) for name, value in seen.items()}

    def _repeat(self, request: Request) -> Observation:
        outcomes = set()
        pods: set[str] = set()
        for _ in range(request.times):
            seen, cookies = self._once(request)
            outcomes.add(seen.get("backend", seen["status"]))
            pods.update(hit.place.pod for hit in self._mocks.hits)
            if cookies:
                request = replace(request, headers=(*request.headers, ("Cookie", "; ".join(cookies))))
        return {"status": "repeated", "outcomes": " ".join(sorted(outcomes)), "pods": str(len(pods))}

    def _once(self, request: Request) -> tuple[Observation, list[str]]:
        """Also returns the cookies that the response sets."""
        self._mocks.hits.clear()
        seen = {"status": NO_RESPONSE}
        cookies: list[str] = []
        # A refused connection and a failed handshake are results, which the status shows.
        with contextlib.suppress(OSError, http.client.HTTPException), contextlib.ExitStack() as stack:
            connection = self._connect(request, stack)
            if isinstance(connection, ssl.SSLSocket):
                seen["certificate"] = _certificate_name(connection)
                if request.handshake:
                    return seen | {"status": "handshake", "alpn": connection.selected_alpn_protocol() or ""}, []
            # A proxy may respond and close before it has read the body.
            with contextlib.suppress(OSError):
                connection.sendall(_message(request))
            response = stack.enter_context(http.client.HTTPResponse(connection, method=request.method))
            response.begin()
            seen["status"] = str(response.status)
            cookies = response.headers.get_all("set-cookie", [])
            seen |= _header_fields("got", joined(response.getheaders()))
            if cookies:
                seen["got set-cookie"] = " | ".join(sorted(_without_chance(cookie) for cookie in cookies))
            if response.status == 200 and (body := response.read()):
                seen["body"] = body.decode("latin-1")
        for hit in self._mocks.hits:
            if hit.place.service == "errors" and "backend" in seen:
                seen["error page"] = _hit_fields(hit)["backend"]
            elif hit.place.service != "mirror":
                seen |= _hit_fields(hit)
        return seen, [cookie.partition(";")[0] for cookie in cookies]

    def _connect(self, request: Request, stack: contextlib.ExitStack) -> socket.socket:
        port = 443 if request.scheme == "https" else 80
        connection = socket.create_connection(("127.0.0.1", port), TIMEOUT_SECONDS, (request.peer, 0))
        stack.enter_context(connection)
        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        if request.proxy:
            source, _, destination_port = request.proxy.partition(" ")
            connection.sendall(f"PROXY TCP4 {source} 10.0.0.1 40000 {destination_port or port}\r\n".encode())
        if request.scheme == "http":
            return connection
        context = self._credentials.client_context(request.certificate)
        context.set_alpn_protocols(["h2", "http/1.1"] if request.handshake else ["http/1.1"])
        if request.handshake == "1.2":
            context.maximum_version = ssl.TLSVersion.TLSv1_2
        return stack.enter_context(context.wrap_socket(connection, server_hostname=request.server_name or None))
