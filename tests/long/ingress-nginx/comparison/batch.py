"""Converts the scenarios of one controller together, serves the result, and sends their requests."""

import asyncio
import contextlib
import functools
import json
import os
import subprocess
import tempfile
import time
from collections import defaultdict
from collections.abc import AsyncIterator
from dataclasses import dataclass, field
from pathlib import Path

from comparison import network
from comparison.client import Client
from comparison.credentials import Credentials
from comparison.mocks import Mocks
from comparison.model import Observation, Scenario
from gateway_testing import admin, agent, manifests
from gateway_testing.agent import Agent, LoadError, Profile
from gateway_testing.data import Json

MAX_SCENARIOS = 40
POLL_SECONDS = 0.02

# It tells `convert` which APIs the agent has enabled.
_AGENT_CONFIGURATION = {
    "apiVersion": "gateway.envoyproxy.io/v1alpha1",
    "kind": "EnvoyGateway",
    "gateway": {"controllerName": "gateway.envoyproxy.io/gatewayclass-controller"},
    "extensionApis": {"enableBackend": True, "enableLua": True, "enableExtensionBackends": True},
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


def _environment(folder: Path) -> dict[str, str]:
    return {"PATH": os.environ["PATH"], "HOME": str(folder)}


def _plugin(settings: Settings, folder: Path, *arguments: str) -> subprocess.CompletedProcess[str]:
    command = [str(settings.binaries / "kubectl-gateway"), *arguments, "--output=json"]
    return subprocess.run(command, cwd=folder, env=_environment(folder), capture_output=True, text=True, check=False)


def _check_rejections(folder: Path) -> None:
    if rejections := agent.rejections(folder):
        raise LoadError(f"Envoy rejected the configuration: {rejections[0]}")


@contextlib.asynccontextmanager
async def _serving(settings: Settings, folder: Path) -> AsyncIterator[None]:
    flags, runtime_flags = ["--drain-timeout=0", "--orphan-grace=1"], {"UnknownFieldWarnings": False}
    process = Agent(settings.envoy, folder, Profile.COMPATIBLE, flags, runtime_flags, environment=_environment(folder))
    deadline = time.monotonic() + agent.STARTUP_SECONDS
    try:
        api = await process.start(settings.binaries / "gateway-agent")
        while not await admin.is_ready(folder):
            _check_rejections(folder)
            if not process.is_running or time.monotonic() > deadline:
                raise LoadError(f"Envoy did not become ready: {(folder / 'agent.log').read_text()[-500:]}")
            await asyncio.sleep(POLL_SECONDS)
        await api.until_loaded(POLL_SECONDS)
        _check_rejections(folder)
        yield
    finally:
        await process.stop()


async def _observe(
    settings: Settings, scenarios: list[Scenario], cluster: network.Cluster, credentials: Credentials, result: Result
) -> None:
    mocks = Mocks(credentials)
    client = Client(credentials, mocks)

    def observe_all() -> None:
        for scenario in scenarios:
            result.observations[scenario.name] = [
                client.observe(each, scenario.namespace) for each in scenario.requests
            ]

    async with _serving(settings, result.folder), cluster.listening(mocks):
        await asyncio.to_thread(observe_all)


def run(settings: Settings, scenarios: list[Scenario]) -> Result:
    """Runs in a worker process, which it moves into a private network."""
    hosts, credentials = _worker(settings.folder)
    folder = settings.folder / scenarios[0].namespace
    folder.mkdir()
    documents = scenarios[0].shared + [document for scenario in scenarios for document in scenario.objects]
    cluster = network.Cluster([credentials.filled(document) for document in documents])

    (folder / "input.yaml").write_text(manifests.text([*cluster.objects, _AGENT_CONFIGURATION]))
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
    manifests.write(folder, "served", [*existing, *cluster.endpoint_slices, *conversion["manifests"]])
    hosts.write_text(cluster.hosts_file())
    try:
        asyncio.run(_observe(settings, scenarios, cluster, credentials, result))
    except (LoadError, EOFError, ConnectionError) as error:
        result.error = str(error)
    return result
