"""Translates manifests offline, or serves them with a standalone agent and Envoy.

A manifest is YAML text or one object. It may leave out `apiVersion`, and may have `name` in the place of `metadata`.
The default namespace is `default`. The GatewayClass `ours` and the objects of `_fixtures` are added, unless a manifest
has the same kind and name.
"""

import asyncio
import base64
import contextlib
import json
import os
import subprocess
import tempfile
import textwrap
import threading
import time
import unittest
import uuid
from collections.abc import Callable, Coroutine, Iterable, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any, ClassVar

import yaml
from cryptography import x509

from gateway_testing import agent, manifests
from gateway_testing.client import PATIENCE, Client
from gateway_testing.data import Json
from gateway_testing.mocks.certificates import Identity, issue
from gateway_testing.mocks.servers import Servers
from gateway_testing.net import server

Manifest = str | Json

CONTROLLER = "gateway.envoyproxy.io/gatewayclass-controller"
# Each backend is a Service with port 80. It accepts HTTP/1 and HTTP/2, with or without TLS.
BACKEND_PORTS = {name: port for port, name in enumerate(("a", "b", "c", "mirror", "mirror-2"), 20001)}
CA = issue("ca")
POLL_SECONDS = 0.05
# `make spec-rules` runs all tests without and with the runtime flag.
FOLLOWS_GATEWAY_API = os.environ.get("FOLLOW_GATEWAY_API") == "yes"
SETTING = ["FollowGatewayAPI"] if FOLLOWS_GATEWAY_API else []
_VERSIONS = dict.fromkeys(("TLSRoute", "UDPRoute"), f"{manifests.GATEWAY_API}/v1")


def either[T](default: T, following: T) -> T:
    """The expected result of a rule that only FollowGatewayAPI follows."""
    return following if FOLLOWS_GATEWAY_API else default


def identity(*hostnames: str, issuer: Identity = CA) -> Identity:
    """A certificate for DNS names."""
    return issue(hostnames[0], issuer, [x509.DNSName(name) for name in hostnames])


def secret(name: str, owner: Identity, namespace: str = "default") -> Json:
    """A TLS Secret."""
    files = {"tls.crt": owner.pem, "tls.key": owner.key_pem}
    data = {key: base64.b64encode(text.encode()).decode() for key, text in files.items()}
    metadata = {"name": name, "namespace": namespace}
    return {"kind": "Secret", "metadata": metadata, "type": "kubernetes.io/tls", "data": data}


def service(name: str, target: int | None, namespace: str = "default", **port: object) -> list[Json]:
    """A Service with port 80, and its endpoint on loopback. `port` has further fields, such as `appProtocol`."""
    metadata = {"name": name, "namespace": namespace}
    entry = {"name": "main", "port": 80, "protocol": "TCP", **port}
    return [
        {"kind": "Service", "metadata": metadata, "spec": {"clusterIP": "127.0.0.9", "ports": [entry]}},
        {
            "kind": "EndpointSlice",
            "metadata": metadata | {"labels": {"kubernetes.io/service-name": name}},
            "addressType": "IPv4",
            "ports": [entry | {"port": target or 80}],
            "endpoints": [{"addresses": ["127.0.0.1"]}] if target else [],
        },
    ]


_SERVER = identity("example.com", "*.example.com")


def _gateway_class(name: str) -> Json:
    return {"kind": "GatewayClass", "name": name, "spec": {"controllerName": CONTROLLER}}


def _fixtures() -> list[Json]:
    services = [item for name, port in BACKEND_PORTS.items() for item in service(name, port)]
    ca = {"kind": "ConfigMap", "name": "ca", "data": {"ca.crt": CA.pem}}
    return [_gateway_class("ours"), secret("certificate", _SERVER), ca, *services]


def _objects(parts: Iterable[Manifest]) -> list[Json]:
    by_name = {}
    for part in (*_fixtures(), *parts):
        for short in filter(None, yaml.safe_load_all(textwrap.dedent(part)) if isinstance(part, str) else [part]):
            kind = short["kind"]
            item = manifests.complete({"apiVersion": _VERSIONS[kind]} | short if kind in _VERSIONS else short)
            if kind not in manifests.CLUSTER_SCOPED:
                item["metadata"] = {"namespace": "default"} | item["metadata"]
            by_name[kind, item["metadata"].get("namespace"), item["metadata"]["name"]] = item
    return list(by_name.values())


def find_condition(status: Json, kind: str) -> Json:
    """The condition of that type in the status of an object, a listener, a parent or an ancestor. Empty if absent."""
    return next((each for each in status.get("conditions", []) if each["type"] == kind), {})


def condition(status: Json, kind: str) -> tuple[str, str] | None:
    """The status and the reason of a condition, such as `("False", "BackendNotFound")`."""
    found = find_condition(status, kind)
    return (found["status"], found["reason"]) if found else None


class Refused(Exception):
    """The plugin refused a manifest, as the API server would."""


@dataclass(frozen=True)
class Translation:
    """The output of `kubectl gateway translate`. A name is `NAME` or `NAMESPACE/NAME`."""

    output: Json

    def status(self, kind: str, name: str) -> Json:
        """The status of an object. Empty if it gets none."""
        for item in self.output["status"]:
            metadata = item["metadata"]
            names = (metadata["name"], f"{metadata.get('namespace')}/{metadata['name']}")
            if item["kind"] == kind and name in names:
                return dict(item["status"])
        return {}

    def listener(self, owner: str, name: str, kind: str = "Gateway") -> Json:
        """The status of a listener of a Gateway or ListenerSet. Empty if it gets none."""
        return next((each for each in self.status(kind, owner).get("listeners", []) if each["name"] == name), {})

    def parent(self, kind: str, name: str, index: int = 0) -> Json:
        """The status of a Route for one parent, or that of a policy for one ancestor."""
        status = self.status(kind, name)
        return dict((status.get("parents") or status.get("ancestors") or [])[index])


def _binary(name: str) -> Path:
    return Path(os.environ["BINARIES"]).resolve() / name


def translate(
    *parts: Manifest, to: str = "status", configuration: Json | None = None, as_stored: bool = False
) -> Translation:
    """`configuration` has fields of an EnvoyGateway. `as_stored` skips the defaults and validation of the CRDs."""
    settings: Json = {
        "apiVersion": f"{manifests.ENVOY_GATEWAY}/v1alpha1",
        "kind": "EnvoyGateway",
        "gateway": {"controllerName": CONTROLLER},
        "extensionApis": {"enableBackend": True},
    }
    settings |= configuration or {}
    settings["runtimeFlags"] = {"enabled": [*settings.get("runtimeFlags", {}).get("enabled", []), *SETTING]}
    text = manifests.text([settings, *_objects(parts)])
    command = [str(_binary("kubectl-gateway")), "translate", "-f", "-", "--to", to, "-o", "json"]
    command += ["--as-stored"] if as_stored else []
    result = subprocess.run(command, input=text, text=True, capture_output=True)
    if result.returncode:
        raise Refused(result.stderr)
    return Translation(json.loads(result.stdout))


class TrafficTest(unittest.TestCase):
    """Runs one agent for all tests of a class. Listeners can use any port from 8000 to 9999."""

    objects: ClassVar[Sequence[Manifest]] = ()
    runtime_flags: ClassVar[Mapping[str, bool]] = {}
    # The number of Envoys to wait for.
    proxies: ClassVar[int] = 1
    # The backends present `backend`. A request names its client certificate with `certificate`.
    identities: ClassVar[Mapping[str, Identity]] = {}

    folder: ClassVar[Path]
    servers: ClassVar[Servers]
    api: ClassVar[agent.Api]
    _loop: ClassVar[asyncio.AbstractEventLoop]

    @classmethod
    def setUpClass(cls) -> None:
        folder = tempfile.TemporaryDirectory(prefix="spec-", ignore_cleanup_errors=True)
        cls.addClassCleanup(folder.cleanup)
        cls.folder = Path(folder.name)
        (cls.folder / "ca.pem").write_text(CA.pem)
        defaults = {name: identity(f"{name}.example.com") for name in ("backend", "client")}
        for name, owner in {**defaults, **cls.identities}.items():
            (cls.folder / f"{name}.pem").write_text(owner.pem + owner.key_pem)

        cls._loop = asyncio.new_event_loop()
        thread = threading.Thread(target=cls._loop.run_forever, daemon=True)
        thread.start()
        cls.addClassCleanup(cls._loop.close)
        cls.addClassCleanup(thread.join)
        cls.addClassCleanup(cls._loop.call_soon_threadsafe, cls._loop.stop)

        stack = contextlib.AsyncExitStack()
        stack.push_async_callback(_cancel_other_tasks)
        cls.addClassCleanup(lambda: cls.wait(stack.aclose()))
        cls.servers = Servers(cls.folder, tuple(BACKEND_PORTS))
        cls.wait(stack.enter_async_context(cls.servers.running(cls.folder, min(BACKEND_PORTS.values()))))
        for port, serve in cls.own_mocks().items():
            stack.callback(cls.wait(server.start(port, serve)).close)
        revision = cls._write(cls.objects)
        binary, envoy = cls.agent_binary(), Path(os.environ["ENVOY_BINARY"]).resolve()
        flags = {**cls.runtime_flags, **dict.fromkeys(SETTING, True)}
        running = agent.running(binary, envoy, cls.folder, agent.Profile.COMPATIBLE, flags)
        cls.api = cls.wait(stack.enter_async_context(running))
        cls._until_served(revision)

    @classmethod
    def agent_binary(cls) -> Path:
        """The program that runs the agent."""
        return _binary("gateway-agent")

    @classmethod
    def own_mocks(cls) -> dict[int, server.Serve]:
        """Further servers by port, which start before the agent."""
        return {}

    @classmethod
    def wait[T](cls, coroutine: Coroutine[Any, Any, T]) -> T:
        """Runs a coroutine in the thread of the backends."""
        return asyncio.run_coroutine_threadsafe(coroutine, cls._loop).result()

    @classmethod
    def _write(cls, parts: Sequence[Manifest]) -> str:
        """Returns the name of an unused GatewayClass, whose status shows that the agent has read this version."""
        revision = f"revision-{uuid.uuid4()}"
        # The agent would only log an invalid manifest.
        translate(*parts)
        manifests.write(cls.folder, "all", _objects([*parts, _gateway_class(revision)]))
        return revision

    @classmethod
    def _until_served(cls, revision: str) -> None:
        deadline = time.monotonic() + agent.STARTUP_SECONDS
        while True:
            is_read = False
            with contextlib.suppress(agent.LoadError):
                is_read = revision in json.dumps(cls.wait(cls.api.status(at_once=True)))
            states = [proxy["state"] for proxy in cls.wait(cls.api.proxies())]
            if is_read and states == ["current"] * cls.proxies:
                return
            if "rejecting" in states or time.monotonic() > deadline:
                raise agent.LoadError(f"the proxies are {states}: {agent.rejections(cls.folder)}")
            time.sleep(agent.POLL_SECONDS)

    def apply(self, *parts: Manifest) -> None:
        """Replaces all manifests until the test ends. Envoy's workers may lag, so check with `eventually`."""
        self.addCleanup(lambda: self._until_served(self._write(self.objects)))
        self._until_served(self._write(parts))

    def send(self, port: int, host: str, path: str = "/", *, reply: Json | None = None, **request: object) -> Json:
        """Sends one request, whose keys are those of `gateway_testing.client`, and `sni` for another server name.

        `reply` is the backend's script. The result has the response, the backends' records in `received`, and the
        name of the last backend that isn't a mirror in `backend`. Late records are still appended to `received`.
        """
        key = uuid.uuid4().hex
        self.servers.replies[key] = reply or {}
        client = Client(self.folder, str(request.pop("sni", host.partition(":")[0])), port)
        seen = self.wait(client.send({"host": host, "path": path, **request}, key))
        received = self.servers.received[key]
        backends = [each["server"] for each in received if not each["server"].startswith("mirror")]
        return seen | {"received": received, "backend": backends[-1] if backends else None}

    def outcome(self, port: int, host: str, path: str = "/", **request: object) -> str | int:
        """The backend that got the request. Otherwise, the status of Envoy's response, or `client.CLOSED`."""
        seen = self.send(port, host, path, reply=None, **request)
        result: str | int = seen["backend"] or seen["status"]
        return result

    def eventually(self, observe: Callable[[], object], expected: object = True) -> None:
        """Polls until `observe` returns the expected value."""
        deadline = time.monotonic() + PATIENCE
        while (seen := observe()) != expected and time.monotonic() < deadline:
            time.sleep(POLL_SECONDS)
        self.assertEqual(seen, expected)


async def _cancel_other_tasks() -> None:
    tasks = asyncio.all_tasks() - {asyncio.current_task()}
    for task in tasks:
        task.cancel()
    await asyncio.gather(*tasks, return_exceptions=True)
