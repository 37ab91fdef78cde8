"""Scenes that change the manifests: edits, whose new metric names are compared, and renewals beside open streams."""

import asyncio
import contextlib
import functools
import json
from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from pathlib import Path

from gateway_testing import admin, manifests
from gateway_testing.agent import LoadError
from gateway_testing.client import PATIENCE, Client
from gateway_testing.data import Json, Variables, substitute
from gateway_testing.mocks import certificates, credentials
from gateway_testing.mocks.services import ECHO_PATH
from gateway_testing.net import http1, http2, websocket
from gateway_testing.net.message import Message
from gateway_testing.net.stream import Stream
from gateway_testing.samples import features
from wire import proxy, samples, telemetry
from wire.proxy import Proxy, Side
from wire.records import Recording
from wire.telemetry import Telemetry

CASES = Path(__file__).resolve().parents[1] / "cases"
PORT = 20100
DRAIN_SECONDS = 1
# The agent removes an old cluster 3 s after the drain time.
SECONDS_UNTIL_CUT = DRAIN_SECONDS + 5
DRAINS = r"listener_manager\.listener_(modified|removed|in_place_updated)|cluster_manager\.cluster_(modified|removed)"

# Sends a message on an open stream, and returns the reply.
Echo = Callable[[bytes], Awaitable[bytes]]


def _write(side: Side, file: Json, variables: Variables, settings: Json) -> None:
    own = substitute({"objects": file["objects"]}, {**variables, "PORT": PORT})["objects"]
    manifests.write(
        side.folder, "all", samples.shared_objects(variables, settings) + list(map(manifests.complete, own))
    )


async def _apply(envoy: Proxy, resources: list[str], write: Callable[[], None]) -> None:
    """Changes the manifests, and waits until Envoy has another version of one of the resources."""

    async def versions() -> str:
        return json.dumps([await envoy.dump(resource, "last_updated") for resource in resources])

    async def has_changed() -> bool:
        return await versions() != before

    before = await versions()
    write()
    if not await proxy.until(has_changed):
        raise LoadError("a change did not reach Envoy")
    await envoy.api.until_loaded()


@dataclass(frozen=True)
class Edits:
    """Applies the edits of cases/edits.yaml, one after another."""

    name: str

    async def play(self, side: Side, recording: Recording) -> None:
        """Records the metric names that each edit has created."""
        file = features.read(CASES / "edits.yaml")
        settings = {"accessLog": {"disable": True}}
        async with samples.mocks(side, recording) as (_, variables):
            variables = {**variables, **file["first"]}
            _write(side, file, variables, settings)
            async with proxy.running(side, recording) as envoy:
                await self._visit(envoy, variables, "first")
                await envoy.check_rewrites(hashes=True, slots=True)
                for name, changed in file["edits"].items():
                    variables = {**variables, **changed}
                    _write(side, file, variables, settings)
                    await proxy.output_of(
                        side.binaries / "kubectl-gateway",
                        *("wait", "-f", side.folder / "objects", f"--agent={side.folder}/state/sockets/api.sock"),
                    )
                    for metric in await self._visit(envoy, variables, name):
                        recording.add("new-metric", {"name": metric}, name)

    async def _visit(self, envoy: Proxy, variables: Variables, name: str) -> set[str]:
        await envoy.settle()
        request = {"tls": True, "headers": {"x-token": f"Token {variables['TOKEN']}", "x-pass": "pass-helper"}}
        seen = await Client(envoy.side.shared, "a.example.com", PORT).send(request, name)
        if seen["status"] != 200:
            envoy.recording.errors.append(f"the request after `{name}` got {seen['status']}")
        return await envoy.record_metrics()


def _renewed(variables: Variables, value: str) -> str:
    """A bundle with one more CA, a certificate for the same key, or another credential."""
    ca = certificates.load(str(variables["CA_CERT"]), str(variables["CA_KEY"]))
    if value == ca.pem:
        return value + certificates.issue("next ca").pem
    for name, names in credentials.NAMES.items():
        if value == variables[f"{name.upper()}_CERT"]:
            key = certificates.load(value, str(variables[f"{name.upper()}_KEY"])).key
            return certificates.issue(name, ca, names, key=key).pem
    return f"{value}-rotated"


@dataclass(frozen=True)
class Renewals:
    """Renews each item of cases/renewals.yaml. Only the default side runs it: the reference promises nothing here."""

    name: str
    telemetry: Telemetry
    at_once: bool = False

    async def play(self, side: Side, recording: Recording) -> None:
        """Reports each stream that ends, and each listener or cluster that Envoy replaces."""
        file = features.read(CASES / "renewals.yaml")
        settings = telemetry.settings(self.telemetry, side.folder, logs="log-collector", spans="trace-collector")
        async with samples.mocks(side, Recording(side.folder)) as (servers, variables):
            first = substitute(file["renewed"], variables)
            variables = {**variables, **first}
            _write(side, file, variables, settings)
            async with proxy.running(side, recording, drain_seconds=DRAIN_SECONDS) as envoy:
                await envoy.settle()
                await envoy.check_rewrites(hashes=self.telemetry is not Telemetry.LOG_SERVICE, slots=True)
                client = Client(side.shared, "a.example.com", PORT)
                headers = {"x-token": f"Token {variables['TOKEN']}", "x-pass": "pass-judge"}
                request = {"tls": True, "certificate": "client", "path": ECHO_PATH, "headers": headers}
                with contextlib.ExitStack() as stack:
                    for names in [list(first)] if self.at_once else [[name] for name in first]:
                        streams = await _open_streams(stack, client, request)
                        variables = {**variables, **{name: _renewed(variables, first[name]) for name in names}}
                        problems = await _renew(
                            envoy, streams, functools.partial(_write, side, file, variables, settings)
                        )
                        recording.errors += [f"renewing {', '.join(names)}: {problem}" for problem in problems]
                await client.send(request | {"path": "/"}, "after")
                credential = [seen["headers"].get("x-credential") for seen in servers.received["after"]]
                if credential != [variables["CREDENTIAL"]]:
                    recording.errors.append(f"after the renewals, the backend got the credentials {credential}")


async def _renew(envoy: Proxy, streams: dict[str, Echo], write: Callable[[], None]) -> list[str]:
    before = await admin.total(envoy.side.folder, DRAINS)
    await _apply(envoy, ["dynamic_active_secrets"], write)
    await asyncio.sleep(SECONDS_UNTIL_CUT)
    problems = [f"the {name} was cut" for name, echo in streams.items() if not await _is_open(echo)]
    if replaced := await admin.total(envoy.side.folder, DRAINS) - before:
        problems.append(f"Envoy replaced {replaced} listeners or clusters")
    return problems


async def _is_open(echo: Echo) -> bool:
    try:
        return await asyncio.wait_for(echo(b"ping"), PATIENCE) == b"ping"
    except EOFError, OSError:
        return False


async def _open_streams(stack: contextlib.ExitStack, client: Client, request: Json) -> dict[str, Echo]:
    async def connect(version: str) -> Stream:
        stream = Stream(*await asyncio.open_connection("127.0.0.1", client.port))
        stack.callback(stream.close)
        await client.handshake(stream, request | {"version": version})
        return stream

    def message(method: str, headers: dict[str, str]) -> Message:
        return client.message(request | {"method": method, "headers": request["headers"] | headers}, "stream")

    socket, connection = await connect("1.1"), http2.Client(await connect("2"))
    if (status := (await http1.exchange(socket, message("GET", websocket.REQUEST_HEADERS))).status) != 101:
        raise LoadError(f"the WebSocket got the status {status}")
    number = connection.open_stream(message("POST", {"content-type": "application/grpc", "te": "trailers"}))

    async def on_socket(data: bytes) -> bytes:
        socket.write(websocket.client_frame(data))
        return await websocket.read(socket)

    streams: dict[str, Echo] = {
        "WebSocket": on_socket,
        "gRPC stream": functools.partial(connection.exchange_message, number),
    }
    for name, echo in streams.items():
        if not await _is_open(echo):
            raise LoadError(f"the {name} did not open")
    return streams
