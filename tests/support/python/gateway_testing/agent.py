"""Runs gateway-agent in standalone mode, and calls its API over one connection."""

import asyncio
import contextlib
import enum
import json
import re
import shutil
import signal
import subprocess
import time
from collections.abc import AsyncIterator, Mapping
from pathlib import Path

from gateway_testing.data import Json
from gateway_testing.net import http2, protobuf
from gateway_testing.net.message import Message
from gateway_testing.net.stream import Stream

STARTUP_SECONDS = 120
POLL_SECONDS = 0.2
API_SOCKET = "state/sockets/api.sock"
API_PORT = 19010
SLOTS_BY_DEFAULT_SINCE = (1, 40)


class Profile(enum.Enum):
    """The `proxyProfile` of the agent's configuration."""

    COMPATIBLE = "Compatible"
    LEAN = "Lean"
    LEAN_STATISTICS = "LeanStatistics"


class LoadError(Exception):
    """Envoy did not load the configuration, or the agent failed."""


class Api:
    """The agent's gRPC API. Its responses hold JSON documents."""

    def __init__(self, stream: Stream) -> None:
        self._client = http2.Client(stream)
        self._slots = asyncio.Semaphore(32)

    async def _call(self, method: str, message: bytes = b"") -> Json:
        headers = [(":method", "POST"), (":scheme", "http"), (":authority", "agent")]
        headers += [(":path", f"/gateway.agent.v1.Agent/{method}"), ("content-type", "application/grpc")]
        async with self._slots:
            reply = await self._client.exchange(Message(headers, protobuf.frame(message)))
        if not reply.body:
            return {"error": reply.get("grpc-message")}
        return dict(json.loads(dict(protobuf.fields(reply.body[5:]))[1]))

    async def proxies(self) -> list[Json]:
        """The state of each proxy."""
        return list((await self._call("Proxies")).get("items", []))

    async def status(self, at_once: bool = False) -> list[Json]:
        """One row for each object. With `at_once`, the agent does not query Envoy."""
        reply = await self._call("Status", protobuf.integer(4, 1) if at_once else b"")
        if "error" in reply:
            raise LoadError(f"the agent has no status: {reply['error']}")
        return list(reply["items"])

    async def trace(self, gateway: str, request: Json) -> Json:
        """The prediction for a request."""
        message = protobuf.field(1, json.dumps(request)) + protobuf.field(2, f"default/{gateway}")
        return await self._call("Trace", message)

    async def preview(self, objects: list[Json]) -> Json:
        """The effect of applying objects."""
        return await self._call("Preview", b"".join(protobuf.field(1, json.dumps(item)) for item in objects))

    async def until_loaded(self, poll_seconds: float = POLL_SECONDS) -> list[int]:
        """Waits until Envoy has acknowledged and warmed everything, and returns its major and minor version."""
        deadline = time.monotonic() + STARTUP_SECONDS
        while not (proxies := await self.proxies()) or proxies[0]["state"] != "current":
            if any(proxy["state"] == "rejecting" for proxy in proxies) or time.monotonic() > deadline:
                raise LoadError("; ".join(f"Envoy is {proxy['state']}: {proxy.get('why')}" for proxy in proxies))
            await asyncio.sleep(poll_seconds)
        return [int(part) for part in proxies[0]["envoy"].split(".")[:2]]


def slot_flags(envoy: Path, slots: bool) -> dict[str, bool]:
    """The runtime flags for a layout of the filters. None is set where slots are the default, so that it is tested."""
    output = subprocess.check_output([envoy, "--version"], text=True)
    if not (found := re.search(r"/(\d+)\.(\d+)\.", output)):
        raise ValueError(f"{envoy} --version printed no version: {output!r}")
    return {} if slots and (int(found[1]), int(found[2])) >= SLOTS_BY_DEFAULT_SINCE else {"FilterSlots": slots}


def _configuration(folder: Path, profile: Profile, runtime_flags: Mapping[str, bool]) -> Json:
    resource = {"type": "File", "file": {"paths": [str(folder / "objects")]}}
    return {
        "apiVersion": "gateway.envoyproxy.io/v1alpha1",
        "kind": "EnvoyGateway",
        "gateway": {"controllerName": "gateway.envoyproxy.io/gatewayclass-controller"},
        "provider": {
            "type": "Custom",
            "custom": {"resource": resource, "infrastructure": {"type": "Host", "host": {}}},
        },
        "extensionApis": {"enableBackend": True, "enableLua": True, "enableExtensionBackends": True},
        "runtimeFlags": {
            "enabled": [name for name, enabled in runtime_flags.items() if enabled],
            "disabled": [name for name, enabled in runtime_flags.items() if not enabled],
        },
        "proxyProfile": profile.value,
    }


def rejections(folder: Path) -> list[str]:
    """The NACKs in Envoy's log. The agent may already have quarantined their objects."""
    logs = folder.glob("state/fleets/*/*/envoy.log")
    lines = (line for log in logs for line in log.read_text(errors="replace").splitlines())
    return [line.partition(" rejected: ")[2] for line in lines if "config for " in line and " rejected: " in line]


def keep_files(folder: Path, destination: Path) -> None:
    """Copies the configuration, the recorded manifests and the agent's log."""
    destination.mkdir(parents=True, exist_ok=True)
    for file in [*folder.glob("*.yaml"), folder / "agent.log"]:
        shutil.copy(file, destination)


async def _connect(folder: Path, address: str, process: asyncio.subprocess.Process) -> Stream:
    deadline = time.monotonic() + STARTUP_SECONDS
    while process.returncode is None and time.monotonic() < deadline:
        with contextlib.suppress(OSError):
            if address.startswith("unix:"):
                return Stream(*await asyncio.open_unix_connection(folder / API_SOCKET))
            return Stream(*await asyncio.open_connection("127.0.0.1", API_PORT))
        await asyncio.sleep(POLL_SECONDS / 10)
    raise LoadError(f"the agent did not start: {(folder / 'agent.log').read_text()[-500:]}")


class Agent:
    """Serves the manifests in `folder`/objects. It can start again with the same state directory.

    Without `envoy`, it runs no proxies, and its API listens on API_PORT.
    """

    def __init__(
        self,
        envoy: Path | None,
        folder: Path,
        profile: Profile,
        flags: list[str],
        runtime_flags: Mapping[str, bool] | None = None,
        metrics_address: str = "127.0.0.1:0",
        patches: bool = False,
        environment: Mapping[str, str] | None = None,
    ) -> None:
        configuration = _configuration(folder, profile, {"UnknownFieldWarnings": True, **(runtime_flags or {})})
        configuration["extensionApis"]["enableEnvoyPatchPolicy"] = patches
        if not envoy:
            del configuration["provider"]["custom"]["infrastructure"]
        (folder / "envoy-gateway.yaml").write_text(json.dumps(configuration, indent=2))
        # For the plugin's `--agent`.
        self.address = f"unix:{folder / API_SOCKET}" if envoy else f"127.0.0.1:{API_PORT}"
        self._folder = folder
        self._environment = environment
        self._flags = [f"--config={folder}/envoy-gateway.yaml", f"--state-dir={folder}/state", *flags]
        self._flags += [
            f"--envoy-binary={envoy}" if envoy else f"--api-address={self.address}",
            "--admin-address=127.0.0.1:0",
            f"--metrics-address={metrics_address}",
        ]
        self._process: asyncio.subprocess.Process | None = None
        self._stream: Stream | None = None

    @property
    def is_running(self) -> bool:
        """Whether the process has started, and has not exited."""
        return self._process is not None and self._process.returncode is None

    @property
    def pid(self) -> int:
        """The ID of the process that has started."""
        assert self._process
        return self._process.pid

    async def start(self, binary: Path) -> Api:
        """Returns when the API accepts a connection."""
        with (self._folder / "agent.log").open("a") as log:
            self._process = await asyncio.create_subprocess_exec(
                binary, *self._flags, env=self._environment, stdout=log, stderr=log
            )
        self._stream = await _connect(self._folder, self.address, self._process)
        return Api(self._stream)

    async def stop(self, how: signal.Signals = signal.SIGTERM) -> None:
        """Envoy outlives SIGKILL."""
        if self._stream:
            self._stream.close()
        if self._process:
            with contextlib.suppress(ProcessLookupError):
                self._process.send_signal(how)
            await self._process.wait()


@contextlib.asynccontextmanager
async def running(
    binary: Path, envoy: Path, folder: Path, profile: Profile, runtime_flags: Mapping[str, bool] | None = None
) -> AsyncIterator[Api]:
    """Runs an agent whose Envoy does not drain."""
    flags = ["--wasm-address=127.0.0.1:0", "--drain-timeout=0", "--orphan-grace=1"]
    agent = Agent(envoy, folder, profile, flags, runtime_flags)
    try:
        yield await agent.start(binary)
    finally:
        await agent.stop()
