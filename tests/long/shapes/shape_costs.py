"""Measures the CPU time that the plugin, and a standalone agent with its Envoy, use for one shape."""

import asyncio
import contextlib
import json
import resource
import subprocess
import time
from collections import Counter
from dataclasses import dataclass
from pathlib import Path

from file_forms import Form, write_form
from gateway_testing import manifests
from gateway_testing.agent import Agent, Api, Profile, rejections
from gateway_testing.data import Json
from gateway_testing.machine import cpu_seconds
from gateway_testing.shapes.model import CONFIGURATION, Change, Shape, key
from gateway_testing.shapes.objects import manifest

TIMEOUT_SECONDS = 600
# The agent is idle if it uses less than that CPU time in one window.
WINDOW_SECONDS = 0.2
IDLE_SECONDS = 0.003
# The agent keeps an object for a second after it has left its file.
REMOVAL_SECONDS = 1
# No problem, a problem, and an unknown result, which `status -A` has without a proxy.
EXIT_CODES = (0, 1, 3)
QUERIES = 2

# Seconds, by the name of a change or a command.
Costs = dict[str, float]


class ShapeError(Exception):
    """The shape can't be measured, or isn't what it claims."""


@dataclass(frozen=True)
class Binaries:
    folder: Path
    envoy: Path


def children_cpu() -> float:
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    return usage.ru_utime + usage.ru_stime


def run_plugin(binaries: Binaries, *words: str | Path) -> tuple[str, float]:
    """Its output and its CPU time."""
    before = children_cpu()
    try:
        command = [binaries.folder / "kubectl-gateway", *words]
        result = subprocess.run(command, capture_output=True, text=True, timeout=TIMEOUT_SECONDS)
    except subprocess.TimeoutExpired:
        raise ShapeError(f"`{words[0]}` took more than {TIMEOUT_SECONDS} s") from None
    if not result.stdout or result.returncode not in EXIT_CODES:
        raise ShapeError(f"`{words[0]}` exited with {result.returncode}: {result.stderr[-1000:]}")
    return result.stdout, children_cpu() - before


def plugin_costs(binaries: Binaries, shape: Shape, size: int, folder: Path) -> Costs:
    file = folder / "shape.yaml"
    file.write_text(manifests.text([CONFIGURATION, *shape.objects(size)]))
    return command_costs(binaries, shape, size, file)


def form_costs(binaries: Binaries, shape: Shape, size: int, form: Form, folder: Path) -> Costs:
    write_form(form, [CONFIGURATION, *shape.objects(size)], folder)
    return command_costs(binaries, shape, size, folder)


def command_costs(binaries: Binaries, shape: Shape, size: int, path: Path) -> Costs:
    """The costs of the commands that read the shape from a file or a folder."""
    output, status = run_plugin(binaries, "status", "-A", "-f", path, "-o", "json")
    rows = Counter(f"{row['object']['kind']} {row.get('code', row['state'])}" for row in json.loads(output)["items"])
    if dict(rows) != shape.rows(size):
        raise ShapeError(f"`status -A -f` has the rows {dict(rows)}, not {shape.rows(size)}")
    _, analysis = run_plugin(binaries, "analyze", "-f", path)
    return {"status -A -f": status, "analyze": analysis}


def file_name(item: Json) -> str:
    return "_".join(key(item))


def write_objects(folder: Path, objects: list[Json], changes: list[Change]) -> None:
    """An object that is edited has its own file, so that the agent reads no other one again."""
    edited = {key(item) for change in changes for item in change.written}
    manifests.write(folder, "others", [item for item in objects if key(item) not in edited])
    for item in objects:
        if key(item) in edited:
            manifests.write(folder, file_name(item), [item])


def apply(folder: Path, change: Change) -> None:
    """The objects of one change share the file of the first. The agent would keep those of an empty file."""
    name = file_name((change.written or change.deleted)[0])
    manifests.write(folder, name, change.written or [manifest("ConfigMap", name.lower().replace("_", "-"))])


def has_runnable_thread(pid: int) -> bool:
    """On a busy machine, a process that waits for a core uses no CPU time either."""
    for thread in Path(f"/proc/{pid}/task").iterdir():
        # A thread that has ended doesn't wait.
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):
            if "State:\tR" in (thread / "status").read_text():
                return True
    return False


async def cpu_until_served(agent: Agent, api: Api, has_envoy: bool, since: float) -> float:
    """Waits until the agent is idle and Envoy has its snapshot. Returns the agent's CPU time, without the queries."""
    deadline = time.monotonic() + TIMEOUT_SECONDS
    used = 0.0
    while time.monotonic() < deadline:
        before = cpu_seconds(agent.pid)
        await asyncio.sleep(WINDOW_SECONDS)
        if not agent.is_running:
            raise ShapeError("the agent has exited")
        after = cpu_seconds(agent.pid)
        if after - before > IDLE_SECONDS or has_runnable_thread(agent.pid):
            continue
        used += after - since
        if not has_envoy or [proxy["state"] for proxy in await api.proxies()] == ["current"]:
            return used
        since = cpu_seconds(agent.pid)
    raise ShapeError(f"the agent was not idle with a current proxy in {TIMEOUT_SECONDS} s: {await api.proxies()}")


def status_cost(binaries: Binaries, agent: Agent, row_count: int) -> float:
    """The CPU time of the agent and the plugin."""
    before = cpu_seconds(agent.pid)
    output, plugin = run_plugin(binaries, "status", "-A", "--agent", agent.address, "--request-timeout=0", "-o", "json")
    if (found := len(json.loads(output)["items"])) != row_count:
        raise ShapeError(f"`status -A` has {found} rows, not {row_count}")
    return cpu_seconds(agent.pid) - before + plugin


async def agent_costs(binaries: Binaries, shape: Shape, size: int, folder: Path) -> Costs:
    """A change costs the least of its rounds."""
    changes = shape.changes(size)
    write_objects(folder, shape.objects(size), changes)
    has_envoy = not shape.has_many_fleets
    flags = ["--wasm-address=127.0.0.1:0", "--drain-timeout=0", "--orphan-grace=1"]
    envoy = binaries.envoy if has_envoy else None
    agent = Agent(envoy, folder, Profile.COMPATIBLE, flags, {"UnknownFieldWarnings": False}, patches=True)
    try:
        api = await agent.start(binaries.folder / "gateway-agent")
        costs = {"cold start": await cpu_until_served(agent, api, has_envoy, 0)}
        row_count = sum(shape.rows(size).values())
        costs["status -A"] = min(status_cost(binaries, agent, row_count) for _ in range(QUERIES))
        for change in changes:
            before = cpu_seconds(agent.pid)
            apply(folder, change)
            seconds = await cpu_until_served(agent, api, has_envoy, before)
            if change.deleted:
                before = cpu_seconds(agent.pid)
                await asyncio.sleep(REMOVAL_SECONDS)
                seconds += await cpu_until_served(agent, api, has_envoy, before)
            costs[change.name] = min(seconds, costs.get(change.name, seconds))
    finally:
        await agent.stop()
    if rejected := rejections(folder):
        raise ShapeError(f"Envoy rejected: {rejected[0]}")
    return costs
