"""Mock API servers and proxies, which record how the request for one HTTPRoute reaches them."""

import base64
import json
import re
import select
import socket
import socketserver
import ssl
import subprocess
import threading
from collections.abc import Mapping
from dataclasses import dataclass
from http.server import BaseHTTPRequestHandler
from pathlib import Path

GROUP = "gateway.networking.k8s.io"
VERSION = {"groupVersion": f"{GROUP}/v1", "version": "v1"}
ROUTES = {"name": "httproutes", "singularName": "httproute", "namespaced": True, "kind": "HTTPRoute", "verbs": ["get"]}
DISCOVERY: dict[str, Mapping[str, object]] = {
    "/api": {"kind": "APIVersions", "versions": []},
    "/apis": {"kind": "APIGroupList", "groups": [{"name": GROUP, "versions": [VERSION], "preferredVersion": VERSION}]},
    f"/apis/{GROUP}/v1": {"kind": "APIResourceList", "groupVersion": f"{GROUP}/v1", "resources": [ROUTES]},
}


@dataclass(frozen=True)
class Request:
    """What a client has chosen."""

    server: str
    path_prefix: str
    proxy: str
    namespace: str
    authorization: str
    certificate: str
    impersonation: tuple[tuple[str, str], ...]


class Listener(socketserver.ThreadingTCPServer):
    """Serves on a free port of the loopback address."""

    daemon_threads = True

    def __init__(self, mocks: Mocks, name: str, handler: type[socketserver.BaseRequestHandler]) -> None:
        super().__init__(("127.0.0.1", 0), handler)
        self.mocks = mocks
        self.name = name
        self.port = self.server_address[1]
        self.address = f"127.0.0.1:{self.port}"
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def handle_error(self, request: object, client_address: object) -> None:
        """A client may refuse the handshake or hang up. Its request is then missing from the comparison."""


class ApiServer(BaseHTTPRequestHandler):
    """Responds to discovery, and forbids everything else."""

    server: Listener
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def do_GET(self) -> None:
        prefix, _, rest = self.path.split("?")[0].partition("/api")
        path = f"/api{rest}"
        if route := re.fullmatch(f"/apis/{GROUP}/v1/(?:namespaces/(.*)/)?httproutes/web", path):
            self.record(prefix, route[1] or "")
        forbidden = {"kind": "Status", "status": "Failure", "reason": "Forbidden", "code": 403}
        body = json.dumps({"apiVersion": "v1", **DISCOVERY.get(path, forbidden)}).encode()
        self.send_response(200 if path in DISCOVERY else 403)
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def record(self, prefix: str, namespace: str) -> None:
        certificate = self.request.getpeercert() if isinstance(self.request, ssl.SSLSocket) else None
        headers = [(name.lower(), value) for name, value in self.headers.items() if value]
        self.server.mocks.requests.append(
            Request(
                server=self.server.name,
                path_prefix=prefix,
                proxy=self.server.mocks.proxied.get(self.client_address[1], ""),
                namespace=namespace,
                authorization=self.headers.get("Authorization", ""),
                certificate=str(certificate["subject"]) if certificate else "",
                impersonation=tuple(sorted(header for header in headers if header[0].startswith("impersonate-"))),
            )
        )

    def log_message(self, format: str, *args: object) -> None:
        pass


class TlsApiServer(ApiServer):
    def setup(self) -> None:
        self.request = self.server.mocks.tls.wrap_socket(self.request, server_side=True)
        super().setup()


class Proxy(socketserver.StreamRequestHandler):
    """An HTTP and SOCKS5 proxy. It connects only to the mock API servers."""

    server: Listener
    disable_nagle_algorithm = True

    def handle(self) -> None:
        port, login = self.socks() if self.rfile.read(1) == b"\x05" else self.connect()
        if port not in [server.port for server in self.server.mocks.api_servers.values()]:
            return
        with socket.create_connection(("127.0.0.1", port)) as upstream:
            upstream.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            self.server.mocks.proxied[upstream.getsockname()[1]] = login
            peers = {upstream: self.request, self.request: upstream}
            while True:
                for source in select.select(list(peers), [], [])[0]:
                    data = source.recv(65536)
                    if not data:
                        return
                    peers[source].sendall(data)

    def connect(self) -> tuple[int, str]:
        port = int(self.rfile.readline().split()[1].rpartition(b":")[2])
        login = ""
        while line := self.rfile.readline().strip():
            if line.lower().startswith(b"proxy-authorization:"):
                login = base64.b64decode(line.split()[-1]).decode()
        self.wfile.write(b"HTTP/1.1 200 OK\r\n\r\n")
        return port, f"http {login}"

    def socks(self) -> tuple[int, str]:
        has_login = 2 in self.counted()
        self.wfile.write(b"\x05\x02" if has_login else b"\x05\x00")
        login = ""
        if has_login:
            self.rfile.read(1)
            login = f"{self.counted().decode()}:{self.counted().decode()}"
            self.wfile.write(b"\x01\x00")
        is_name = self.rfile.read(4)[3] == 3
        if is_name:
            self.counted()
        else:
            self.rfile.read(4)
        port = int.from_bytes(self.rfile.read(2), "big")
        self.wfile.write(b"\x05\x00\x00\x01" + bytes(6))
        return port, f"socks {login}"

    def counted(self) -> bytes:
        return self.rfile.read(self.rfile.read(1)[0])


class Mocks:
    """All servers, and their certificates in `folder`."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self.requests: list[Request] = []
        # The protocol and the login of each proxied connection, by its source port.
        self.proxied: dict[int, str] = {}

        self.issue("ca", "basicConstraints=critical,CA:TRUE")
        self.issue("server", "basicConstraints=CA:FALSE", "subjectAltName=IP:127.0.0.1,DNS:localhost,DNS:api.test")
        self.issue("ann", "basicConstraints=CA:FALSE")
        self.issue("bob", "basicConstraints=CA:FALSE")
        self.tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        self.tls.load_cert_chain(folder / "server.crt", folder / "server.key")
        self.tls.load_verify_locations(folder / "ca.crt")
        self.tls.verify_mode = ssl.CERT_OPTIONAL

        self.api_servers = {name: Listener(self, name, TlsApiServer) for name in ("main", "other")}
        self.api_servers |= {name: Listener(self, name, ApiServer) for name in ("plain", "fallback")}
        self.proxy = Listener(self, "proxy", Proxy)

    def issue(self, name: str, *extensions: str) -> None:
        (self.folder / "openssl.cnf").write_text("\n".join(["[req]", "distinguished_name=req", "[own]", *extensions]))
        command = "openssl req -x509 -config openssl.cnf -extensions own -newkey ec -pkeyopt ec_paramgen_curve:P-256"
        command += f" -nodes -subj /CN={name} -keyout {name}.key -out {name}.crt"
        if name != "ca":
            command += " -CA ca.crt -CAkey ca.key"
        subprocess.run(command.split(), cwd=self.folder, check=True, capture_output=True)

    def pem(self, name: str) -> str:
        return (self.folder / name).read_text()

    def data(self, name: str) -> str:
        return base64.b64encode(self.pem(name).encode()).decode()

    def take_request(self) -> Request | None:
        """The last request for the HTTPRoute since the previous call."""
        request = self.requests[-1] if self.requests else None
        self.requests.clear()
        self.proxied.clear()
        return request
