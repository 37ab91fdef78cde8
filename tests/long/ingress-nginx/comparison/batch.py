"""Converts the scenarios of one controller together, serves the result, and sends their requests."""

import contextlib
import functools
import json
import os
import socket
import subprocess
import tempfile
import time
from collections import defaultdict
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from pathlib import Path

from comparison import network
from comparison.client import Client
from comparison.credentials import Credentials
from comparison.mocks import Mocks
from comparison.model import Json, Observation, Scenario

MAX_SCENARIOS = 40
# It only ends a start that has failed.
STARTUP_SECONDS = 120
POLL_SECONDS = 0.02

_AGENT_CONFIGURATION = {
    "apiVersion": "gateway.envoyproxy.io/v1alpha1",
    "kind": "EnvoyGateway",
    "gateway": {"controllerName": "gateway.envoyproxy.io/gatewayclass-controller"},
    "extensionApis": {"enableBackend": True, "enableLua": True, "enableExtensionBackends": True},
}
_STANDALONE = {
    "type": "Custom",
    "custom": {
        "resource": {"type": "File", "file": {"paths": ["served.yaml"]}},
        "infrastructure": {"type": "Host", "host": {}},
    },
}
_SERVED_KINDS = ("Namespace", "Service", "Secret", "ConfigMap")


@dataclass(frozen=True)
class Settings:
    binaries: Path
    envoy: Path
    # Each batch gets a folder in it.
    folder: Path


@dataclass
class Result:
    folder: Path
    summary: Json = field(default_factory=dict)
    observations: dict[str, list[Observation]] = field(default_factory=dict)
    # The message of `convert`, if it wrote no Gateway.
    refusal: str = ""
    # Why the manifests could not be served.
    error: str = ""


class ServeError(Exception):
    """The agent or Envoy did not load the manifests."""


def group(scenarios: list[Scenario]) -> list[list[Scenario]]:
    """The largest batches come first, so that all workers end at about the same time."""
    by_controller = defaultdict(list)
    for scenario in scenarios:
        by_controller[scenario.name if scenario.runs_alone else json.dumps(scenario.shared)].append(scenario)
    batches = [
        alike[start : start + MAX_SCENARIOS]
        for alike in by_controller.values()
        for start in range(0, len(alike), MAX_SCENARIOS)
    ]
    return sorted(batches, key=len, reverse=True)


@functools.cache
def _worker(parent: Path) -> tuple[Path, Credentials]:
    """Isolates this process, once. Returns its hosts file and its credentials."""
    folder = Path(tempfile.mkdtemp(prefix="worker-", dir=parent))
    network.isolate(folder)
    return folder / "hosts", Credentials(folder)


def _write(path: Path, documents: list[Json]) -> None:
    path.write_text("\n---\n".join(json.dumps(document) for document in documents) + "\n")


def _environment(folder: Path) -> dict[str, str]:
    return {"PATH": os.environ["PATH"], "HOME": str(folder)}


def _plugin(settings: Settings, folder: Path, *arguments: str) -> subprocess.CompletedProcess[str]:
    command = [str(settings.binaries / "kubectl-gateway"), *arguments, "--output=json"]
    return subprocess.run(command, cwd=folder, env=_environment(folder), capture_output=True, text=True, check=False)


def _is_envoy_live(folder: Path) -> bool:
    for path in folder.glob("state/fleets/*/*/admin.sock"):
        # The file exists before Envoy listens.
        with contextlib.suppress(OSError), socket.socket(socket.AF_UNIX) as admin:
            admin.connect(str(path))
            admin.sendall(b"GET /ready HTTP/1.1\r\nHost: admin\r\n\r\n")
            return admin.recv(1024).startswith(b"HTTP/1.1 200")
    return False


def _is_envoy_current(settings: Settings, folder: Path) -> bool:
    done = _plugin(settings, folder, "proxies", "--all-namespaces", f"--agent={folder}/state/sockets/api.sock")
    return [proxy["state"] for proxy in json.loads(done.stdout or "{}").get("items", [])] == ["current"]


def _check_rejections(folder: Path) -> None:
    for log in folder.glob("state/fleets/*/*/envoy.log"):
        for line in log.read_text(errors="replace").splitlines():
            if "config for " in line and " rejected: " in line:
                raise ServeError(f"Envoy rejected the configuration: {line.partition(' rejected: ')[2]}")


def _wait(condition: Callable[[], bool], agent: subprocess.Popen[bytes], folder: Path) -> None:
    deadline = time.monotonic() + STARTUP_SECONDS
    while not condition():
        _check_rejections(folder)
        if agent.poll() is not None or time.monotonic() > deadline:
            raise ServeError(f"Envoy did not become ready: {(folder / 'agent.log').read_text()[-500:]}")
        time.sleep(POLL_SECONDS)


@contextlib.contextmanager
def _serving(settings: Settings, folder: Path) -> Iterator[None]:
    _write(folder / "agent.yaml", [_AGENT_CONFIGURATION | {"provider": _STANDALONE}])
    command = [str(settings.binaries / "gateway-agent"), "--config=agent.yaml", f"--state-dir={folder}/state"]
    command += [f"--envoy-binary={settings.envoy}", "--drain-timeout=0", "--orphan-grace=1"]
    with (folder / "agent.log").open("w") as log:
        agent = subprocess.Popen(command, cwd=folder, env=_environment(folder), stdout=log, stderr=log)
    try:
        _wait(lambda: _is_envoy_live(folder), agent, folder)
        _wait(lambda: _is_envoy_current(settings, folder), agent, folder)
        _check_rejections(folder)
        yield
    finally:
        agent.terminate()
        agent.wait()


def run(settings: Settings, scenarios: list[Scenario]) -> Result:
    """Runs in a worker process, which it moves into a private network."""
    hosts, credentials = _worker(settings.folder)
    folder = settings.folder / scenarios[0].namespace
    folder.mkdir()
    documents = scenarios[0].shared + [document for scenario in scenarios for document in scenario.objects]
    cluster = network.Cluster([credentials.filled(document) for document in documents])

    _write(folder / "input.yaml", [*cluster.objects, _AGENT_CONFIGURATION])
    selection = [f"--ingress-class={scenario.selected_class}" for scenario in scenarios if scenario.selected_class]
    done = _plugin(settings, folder, "convert", "--filename=input.yaml", *selection)
    (folder / "conversion.json").write_text(done.stdout)
    if done.returncode not in (0, 1):
        return Result(folder, refusal=f"convert exits with {done.returncode}: {done.stderr.strip()}")
    conversion = json.loads(done.stdout)
    result = Result(folder, conversion["summary"])
    gateways = sum(manifest["kind"] == "Gateway" for manifest in conversion["manifests"])
    if gateways == 0:
        result.refusal = "convert writes no Gateway"
        return result
    if gateways > 1:
        result.error = f"convert writes {gateways} Gateways for one controller"
        return result

    existing = [document for document in cluster.objects if document["kind"] in _SERVED_KINDS]
    _write(folder / "served.yaml", [*existing, *cluster.endpoint_slices, *conversion["manifests"]])
    hosts.write_text(cluster.hosts_file())
    mocks = Mocks(credentials)
    client = Client(credentials, mocks)
    try:
        with _serving(settings, folder), cluster.listening(mocks):
            for scenario in scenarios:
                observations = [client.observe(request, scenario.namespace) for request in scenario.requests]
                result.observations[scenario.name] = observations
    except ServeError as error:
        result.error = str(error)
    return result
