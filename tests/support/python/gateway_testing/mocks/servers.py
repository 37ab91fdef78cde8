"""The mock servers. Each detects the protocol of a connection, and the backends record what they receive."""

import asyncio
import contextlib
import functools
import socket
import ssl
from collections import defaultdict
from collections.abc import AsyncIterator, Callable
from pathlib import Path
from typing import Any

from aioquic.quic.configuration import QuicConfiguration

from gateway_testing.mocks import services
from gateway_testing.net import http1, http2, http3, protobuf, websocket
from gateway_testing.net.message import Message, joined, response
from gateway_testing.net.server import accepting, start
from gateway_testing.net.stream import Stream

BACKENDS = ("main", "second", "standby", "mirror")
SERVICES = ("helper", "judge")
PROXY_V2 = b"\r\n\r\n"
ECHO_REQUEST = f"GET {services.ECHO_PATH} ".encode()

# Gets the server, the connection, the request, and its body or one message of its gRPC stream.
OnCall = Callable[[str, dict[str, Any], Message, bytes], None]


class Servers:
    """A probe's requests have its key in `x-probe`. Health checks have the name of their Backend as their key."""

    def __init__(self, certificates: Path, backends: tuple[str, ...] = BACKENDS, service_seconds: float = 0) -> None:
        self._backends, self._service_seconds = backends, service_seconds
        self.variables: dict[str, str | int] = {}
        self.replies: dict[str, dict[str, Any]] = {}
        self.received: defaultdict[str, list[dict[str, Any]]] = defaultdict(list)
        self.on_call: OnCall = lambda *_: None
        self._server_names: dict[object, str | None] = {}
        self._tls = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH, cafile=certificates / "ca.pem")
        self._tls.load_cert_chain(certificates / "backend.pem")
        self._tls.verify_mode = ssl.CERT_OPTIONAL
        self._tls.verify_flags = ssl.VERIFY_DEFAULT
        self._tls.set_alpn_protocols(["h2", "http/1.1"])
        self._tls.sni_callback = lambda connection, name, _: self._server_names.__setitem__(connection, name)
        self._quic = QuicConfiguration(is_client=False, alpn_protocols=["h3"])
        self._quic.load_cert_chain(certificates / "backend.pem")

    @contextlib.asynccontextmanager
    async def running(self, folder: Path, first_port: int) -> AsyncIterator[None]:
        """Serves on consecutive ports. `helper` also serves on a Unix socket in `folder`."""
        with contextlib.ExitStack() as stack:
            for port, name in enumerate(self._backends + SERVICES, first_port):
                stack.callback((await start(port, functools.partial(self._serve, name))).close)
                udp = socket.socket(type=socket.SOCK_DGRAM)
                udp.bind(("127.0.0.1", port))
                stack.callback((await http3.serve(udp, self._quic, functools.partial(self._respond, name, {}))).close)
                self.variables[name.upper()] = port
            self.variables["SOCKET"] = path = str(folder / "helper.sock")
            accept = accepting(functools.partial(self._serve, "helper"))
            stack.callback((await asyncio.start_unix_server(accept, path)).close)
            yield

    async def _serve(self, server: str, stream: Stream) -> None:
        connection = await self._open(stream)
        handler = functools.partial(self._respond, server, connection)
        if await stream.peek(4) == b"PING":
            self.received[(await stream.some())[5:].decode()].append({"server": server, "method": "PING"})
            stream.write(b"PONG")
            await stream.some()
        elif await stream.peek(4) == b"PRI ":
            await http2.serve(stream, handler, services.STREAMING, functools.partial(self.on_call, server, connection))
        elif await stream.peek(len(ECHO_REQUEST)) == ECHO_REQUEST:
            await _echo(stream)
        else:
            await http1.serve(stream, handler)

    async def _open(self, stream: Stream) -> dict[str, Any]:
        """Reads the PROXY header and shakes hands, if the client begins with these."""
        connection: dict[str, Any] = {"connection": object()}
        if await stream.peek(4) == PROXY_V2:
            await stream.exactly(int.from_bytes((await stream.exactly(16))[14:], "big"))
            connection["proxy"] = "V2"
        if await stream.peek(1) == b"\x16":
            await stream.start_tls(self._tls)
        if tls := stream.tls:
            connection["tls"] = {"version": tls.version(), "cipher": (tls.cipher() or [None])[0]}
            connection["sni"] = self._server_names.pop(tls, None)
            connection["certificate"] = str((tls.getpeercert() or {}).get("subjectAltName"))
        return connection

    async def _respond(self, server: str, connection: dict[str, Any], request: Message) -> Message:
        if server in SERVICES:
            self.on_call(server, connection, request, request.body)
            await asyncio.sleep(self._service_seconds)
            return services.respond(server, request)
        path, key = request.get(":path"), request.get("x-probe")
        if path.startswith("/health/"):
            key = path.removeprefix("/health/")
        elif path == "/grpc.health.v1.Health/Check":
            key = request.body[7:].decode()
        self.received[key].append(
            connection
            | {"server": server, "method": request.get(":method"), "host": request.get(":authority")}
            | {"target": path, "path": path.partition("?")[0], "version": request.version}
            | {"headers": joined(request.headers), "names": " ".join(name for name, _ in request.headers)}
            | {"body": request.body.decode("latin-1"), "trailers": joined(request.trailers)}
        )
        if path == "/grpc.health.v1.Health/Check":
            return services.grpc_response(protobuf.integer(1, 1))
        attempt = sum(not seen["server"].startswith("mirror") for seen in self.received[key])
        script = self.replies.get(key, {})
        if server != script.get("server", server) or attempt > script.get("times", attempt):
            script = {}
        return await _scripted(request, script)


async def _echo(stream: Stream) -> None:
    await http1.read_request(stream)
    http1.write_response(stream, response(101, websocket.RESPONSE_HEADERS))
    while True:
        stream.write(websocket.server_frame(await websocket.read(stream)))


async def _scripted(request: Message, script: dict[str, Any]) -> Message:
    await asyncio.sleep(script.get("seconds", 0))
    if upgrade := request.get("upgrade"):
        return response(101, {"connection": "upgrade", "upgrade": upgrade})
    if request.get("content-type") == "application/grpc" and "status" not in script:
        reply = services.grpc_response(protobuf.field(1, "pong"))
    else:
        body = b"pong" * script.get("repeat", 1)
        headers = {"content-type": "text/plain", "content-length": str(len(body))}
        reply = response(script.get("status", 200), headers, body)
    reply.headers += script.get("headers", {}).items()
    reply.trailers += script.get("trailers", {}).items()
    return reply
