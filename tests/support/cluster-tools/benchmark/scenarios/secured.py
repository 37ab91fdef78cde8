"""Moves the routes to an HTTPS listener, and gives every tenth its own policy."""

import asyncio
import contextlib
import ssl
import subprocess
import tempfile
from collections.abc import Iterator
from pathlib import Path

from gateway_testing.net.connection import Connection
from gateway_testing.net.message import Message, request

from ..api_server import collection
from ..fleet import Fleet, Proxy, find_fleet
from ..objects import HTTP_LISTENER, Manifest, kubectl
from ..usage import pids
from ..waiting import settled
from .setup import GATEWAY_API, Setup, milliseconds_until

POLICY_API = "gateway.envoyproxy.io/v1alpha1"
HTTPS_PORT = 443
TIMEOUT_SECONDS = 30
ORIGIN = "https://app.example.com"
CORS: Manifest = {"cors": {"allowOrigins": [ORIGIN]}}
LIMITS: Manifest = {
    "timeout": {"http": {"requestTimeout": "20s"}},
    "rateLimit": {"local": {"rules": [{"limit": {"requests": 10000, "unit": "Second"}}]}},
}


def trusting_context() -> ssl.SSLContext:
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname = False
    context.verify_mode = ssl.CERT_NONE
    return context


def connect(proxy: Proxy, server_name: str | None = None) -> Connection:
    return Connection(proxy.address, proxy.port, TIMEOUT_SECONDS, trusting_context(), server_name)


def policy(kind: str, route: int, spec: Manifest) -> Manifest:
    target = {"group": "gateway.networking.k8s.io", "kind": "HTTPRoute", "name": f"r{route}"}
    metadata = {"name": f"r{route}"}
    return {"apiVersion": POLICY_API, "kind": kind, "metadata": metadata, "spec": {"targetRefs": [target], **spec}}


def create_certificate() -> None:
    with tempfile.TemporaryDirectory() as folder:
        key, certificate = Path(folder, "key"), Path(folder, "certificate")
        command = "openssl req -x509 -newkey rsa:2048 -nodes -days 365 -subj /CN=bench".split()
        command += ["-addext", "subjectAltName=DNS:*.example.com", "-keyout", str(key), "-out", str(certificate)]
        subprocess.run(command, check=True, capture_output=True)
        kubectl("create", "secret", "tls", "bench", "-n", "bench", f"--key={key}", f"--cert={certificate}")


def set_listeners(setup: Setup, *listeners: Manifest) -> None:
    path = collection(GATEWAY_API, "Gateway", "bench") + "/bench"
    setup.api.request("PATCH", path, {"spec": {"listeners": listeners}})


def allows_origin(proxy: Proxy, route: int) -> bool:
    response = asyncio.run(connect(proxy).send_once(request(f"r{route}.example.com", headers={"origin": ORIGIN})))
    return isinstance(response, Message) and response.get("access-control-allow-origin") == ORIGIN


@contextlib.contextmanager
def secured_routes(setup: Setup) -> Iterator[Fleet]:
    """Yields the HTTPS ports of the proxies. Only route 0 is also served over HTTP meanwhile."""
    with_cors, with_limits = range(1, setup.routes, 20), range(11, setup.routes, 20)
    create_certificate()
    setup.api.create("bench", [policy("BackendTrafficPolicy", route, LIMITS) for route in with_limits])
    setup.api.create("bench", [policy("SecurityPolicy", route, CORS) for route in with_cors])
    https = {"name": "https", "protocol": "HTTPS", "port": HTTPS_PORT, "tls": {"certificateRefs": [{"name": "bench"}]}}
    set_listeners(setup, HTTP_LISTENER | {"hostname": "r0.example.com"}, https)

    def is_served() -> bool:
        proxies = find_fleet(setup.fleet.address, HTTPS_PORT).proxies
        is_complete = {proxy.pod for proxy in proxies} == {proxy.pod for proxy in setup.fleet.proxies}
        return is_complete and all(allows_origin(proxy, with_cors[-1]) for proxy in proxies)

    milliseconds_until(is_served, "the last policy is served over HTTPS", 2)
    settled(pids(setup.process))
    yield find_fleet(setup.fleet.address, HTTPS_PORT)

    for kind in ("BackendTrafficPolicy", "SecurityPolicy"):
        setup.api.request("DELETE", collection(POLICY_API, kind, "bench"))
    set_listeners(setup, HTTP_LISTENER)
    kubectl("delete", "secret", "bench", "-n", "bench")
    milliseconds_until(lambda: setup.fleet.serves(setup.routes - 1), "the routes are served over HTTP again", 0.5)
