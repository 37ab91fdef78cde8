"""The Gateway, routes and policies of the test, and their clients."""

import asyncio
import base64
import dataclasses
import hashlib
import json
import ssl
from pathlib import Path
from string import Template

from gateway_testing.mocks import credentials, services

from .clients import Client, connect, send
from .commands import FOLDER, ensure, eventually, get, kubectl, run

NAMESPACE = "shop"
WASM = services.wasm_module("wasm-ran")


def _bearer(subject: str) -> dict[str, str]:
    return {"Authorization": f"Bearer {credentials.token(sub=subject)}"}


def _apply(name: str, **variables: str) -> None:
    kubectl("apply", "-f", "-", stdin=Template((FOLDER / name).read_text()).substitute(variables))


def create_backends() -> None:
    _apply("backends.yaml")
    kubectl("wait", "deployments", "--all", "-n", NAMESPACE, "--for=condition=Available", "--timeout=5m")


def create_gateway(work: Path) -> None:
    """Creates the Gateway without proxy pods. Writes its certificate to `work`."""
    certificate, key = work / "tls.crt", work / "tls.key"
    request = "req -x509 -newkey rsa:2048 -nodes -days 365 -subj /CN=shop -addext subjectAltName=DNS:*.example.com"
    run("openssl", *request.split(), "-keyout", key, "-out", certificate)
    contents = {"CERTIFICATE": certificate.read_bytes(), "PRIVATE_KEY": key.read_bytes(), "WASM": WASM}
    _apply("gateway.yaml", **{name: base64.b64encode(data).decode() for name, data in contents.items()})


def address() -> str:
    addresses = get("gateway", "edge", "-n", NAMESPACE).get("status", {}).get("addresses")
    ensure(addresses, "the Gateway has no address")
    return str(addresses[0]["value"])


def expect(client: Client, address: str, path: str = "/") -> None:
    """Waits until the client gets its response many times in a row, so that each proxy has served it."""
    once = dataclasses.replace(client, keep_alive=False)

    def check() -> None:
        for _ in range(20):
            failure = asyncio.run(send(once, connect(once, address), path))
            ensure(not failure, failure.description if failure else "")

    eventually(f"the response to client '{client.name}'", check)


def start_proxies() -> str:
    """Returns their address."""
    patch = json.dumps({"spec": {"provider": {"kubernetes": {"envoyDeployment": {"replicas": 2}}}}})
    kubectl("patch", "envoyproxy", "edge", "-n", NAMESPACE, "--type=merge", "-p", patch)
    found = eventually("an address", address)
    expect(Client("Wasm module", "files.example.com", body="x-wasm"), found, "/filter.wasm")
    return found


def create_routes(address: str, work: Path) -> list[Client]:
    """Returns the clients, when each gets its response."""
    host = f"[{address}]" if ":" in address else address
    _apply(
        "routes.yaml",
        JWKS=credentials.key_set(),
        WASM_URL=f"http://{host}/filter.wasm",
        WASM_HASH=hashlib.sha256(WASM).hexdigest(),
    )
    tls = ssl.create_default_context(cafile=work / "tls.crt")
    tls.check_hostname = False
    clients = [
        Client("HTTP", "plain.example.com"),
        Client("HTTP, new connections", "plain.example.com", keep_alive=False),
        Client("HTTPS", "plain.example.com", port=443, tls=tls),
        # A proxy that stops can't ask a TCP client to reconnect, so this one keeps no connection.
        Client("TCP", "tcp.example.com", port=9000, keep_alive=False),
        Client("API key", "key.example.com", headers={"x-api-key": "sesame"}),
        Client("no API key", "key.example.com", status=401, body=""),
        Client("JWT", "jwt.example.com", headers=_bearer("customer")),
        Client("JWT of another subject", "jwt.example.com", headers=_bearer("stranger"), status=403, body=""),
        Client("over the global rate limit", "limited.example.com", status=429, body=""),
        Client("Lua", "lua.example.com", body="lua-ran"),
        Client("Wasm", "wasm.example.com", body="wasm-ran"),
    ]
    for client in clients:
        expect(client, address)
    return clients


def changing_route(version: str) -> str:
    """The manifest of a route that tells the backend its version."""
    header = {"name": "x-version", "value": f"version-{version}"}
    rule = {
        "backendRefs": [{"name": "echo", "port": 80}],
        "filters": [{"type": "RequestHeaderModifier", "requestHeaderModifier": {"set": [header]}}],
    }
    return json.dumps(
        {
            "apiVersion": "gateway.networking.k8s.io/v1",
            "kind": "HTTPRoute",
            "metadata": {"name": "changing", "namespace": NAMESPACE},
            "spec": {"parentRefs": [{"name": "edge"}], "hostnames": ["changing.example.com"], "rules": [rule]},
        }
    )


def change_route(address: str, version: str) -> None:
    """Changes a route, and waits until the proxies serve the change and its status is current."""

    def status_is_current() -> None:
        route = get("httproute", "changing", "-n", NAMESPACE)
        conditions = [it for parent in route.get("status", {}).get("parents", []) for it in parent["conditions"]]
        seen = {(it["status"], it["observedGeneration"]) for it in conditions}
        ensure(seen == {("True", route["metadata"]["generation"])}, str(conditions))

    kubectl("apply", "-f", "-", stdin=changing_route(version))
    expect(Client("changed route", "changing.example.com", body=f"version-{version}"), address)
    eventually("the status of the changed route", status_is_current)
