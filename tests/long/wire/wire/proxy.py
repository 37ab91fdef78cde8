"""One side's agent and Envoy: starts them, waits until they are at rest, and records their names and metrics."""

import asyncio
import contextlib
import json
import os
import re
import time
from collections.abc import AsyncIterator, Awaitable, Callable, Container
from dataclasses import dataclass
from pathlib import Path

from gateway_testing import admin, agent
from gateway_testing.agent import Api, LoadError, Profile
from gateway_testing.data import Json
from wire.records import Record, Recording

HASH = re.compile(r"~~[0-9a-f]{12}")
HASHED_RULE = re.compile(rf"httproute/.*/rule/\d+{HASH.pattern}")
PATIENCE = 60
# A running agent adds this cluster for its request log, whatever the flags are.
REQUEST_LOG = "gateway_agent_log"
# The key in `translate`, and the list in the configuration dump with the field of its items that has the name.
RESOURCES = {
    "clusters": ("dynamic_active_clusters", "cluster"),
    "listeners": ("dynamic_listeners", ""),
    "routes": ("dynamic_route_configs", "route_config"),
    "secrets": ("dynamic_active_secrets", ""),
}
SERIES = re.compile(r"^(\w+)\{(.*)\} \S+$", re.MULTILINE)
LABEL = re.compile(r'(\w+)="((?:[^"\\]|\\.)*)"')

Names = dict[str, set[str]]


@dataclass(frozen=True)
class Side:
    """What a side runs with. `shared` has the certificates, which both sides use."""

    is_reference: bool
    binaries: Path
    envoy: Path
    shared: Path
    variables: dict[str, str]
    folder: Path


async def until(condition: Callable[[], Awaitable[bool]], seconds: float = PATIENCE) -> bool:
    """Whether the condition has come true in time."""
    deadline = time.monotonic() + seconds
    while not await condition():
        if time.monotonic() > deadline:
            return False
        await asyncio.sleep(0.4)
    return True


async def output_of(*command: str | Path, exit_codes: Container[int] = (0,)) -> str:
    """Raises LoadError if the command fails."""
    pipe = asyncio.subprocess.PIPE
    process = await asyncio.create_subprocess_exec(*command, stdout=pipe, stderr=pipe)
    output, errors = await process.communicate()
    if process.returncode not in exit_codes:
        raise LoadError(f"`{command[1]}` failed: {(output + errors).decode()[-1500:]}")
    return output.decode()


class Proxy:
    """The running agent of a side, and its Envoys."""

    def __init__(self, side: Side, api: Api, recording: Recording) -> None:
        self.side, self.api, self.recording = side, api, recording
        self._series: set[tuple[str, str]] = set()

    async def dump(self, resource: str, mask: str = "") -> list[Json]:
        """The items of one list of the configuration dump."""
        path = f"/config_dump?resource={resource}" + (f"&mask={mask}" if mask else "")
        texts = await admin.of_each_envoy(self.side.folder, path)
        return [item for text in texts for item in json.loads(text).get("configs", [])]

    async def _names(self, kind: str) -> set[str]:
        resource, field = RESOURCES[kind]
        items = await self.dump(resource, f"{field}.name" if field else "name")
        return {(item[field] if field else item)["name"] for item in items} - {REQUEST_LOG}

    async def _translated(self, may_be_invalid: bool) -> Names:
        folder = self.side.folder
        command: list[str | Path] = [self.side.binaries / "kubectl-gateway", "translate", "--to=xds", "-ojson"]
        command += ["-f", folder / "objects", "--config", folder / "envoy-gateway.yaml"]
        if (externals := folder / "externals.json").exists():
            command += ["--externals", externals]
        output = await output_of(*command, exit_codes=(0, os.EX_DATAERR) if may_be_invalid else (0,))
        tables = json.loads(output)["xds"].values()
        return {kind: {item["name"] for table in tables for item in table.get(kind, [])} for kind in RESOURCES}

    async def settle(self, may_be_invalid: bool = False) -> None:
        """Waits until Envoy has one cluster for each translated one. The reference must have all translated names."""
        wanted, present = await self._translated(may_be_invalid), Names()

        async def has_names() -> bool:
            present.update({kind: await self._names(kind) for kind in RESOURCES})
            if self.side.is_reference and present != wanted:
                return False
            unhashed = {
                kind: sorted(HASH.sub("", name) for name in present[kind]) for kind in ("clusters", "listeners")
            }
            return all(names == sorted(wanted[kind]) for kind, names in unhashed.items())

        await self.api.until_loaded()
        if not await until(has_names, PATIENCE / 3):
            seen = present if self.side.is_reference else {k: {HASH.sub("", n) for n in v} for k, v in present.items()}
            wrong = {kind: sorted(seen[kind] ^ wanted[kind])[:4] for kind in RESOURCES if seen[kind] != wanted[kind]}
            self.recording.errors.append(f"Envoy's names are not those that `translate` prints: {wrong}")
        await self.api.until_loaded()
        self.recording.errors += [f"Envoy rejected {why}" for why in agent.rejections(self.side.folder)]
        for kind, names in present.items():
            for name in names:
                self.recording.add("admin", {kind: name})

    async def check_rewrites(self, hashes: bool, slots: bool) -> None:
        """Two sides that got the same configuration would prove nothing."""
        found = {
            "hashed names of rules' clusters": any(map(HASHED_RULE.fullmatch, await self._names("clusters"))),
            "filter slots": any((await admin.slots_by_port(self.side.folder)).values()),
        }
        for (what, present), expected in zip(found.items(), (hashes, slots), strict=True):
            if present != (expected and not self.side.is_reference):
                self.recording.errors.append(f"Envoy has {what if present else f'no {what}'}")

    async def record_metrics(self) -> set[str]:
        """Records the names and labels of all series, and returns the names that are new."""
        known = {name for name, _ in self._series}
        texts = await admin.of_each_envoy(self.side.folder, "/stats/prometheus")
        # The buckets of a histogram have the labels of its count.
        series = {(n, labels) for text in texts for n, labels in SERIES.findall(text) if not n.endswith("_bucket")}
        if not series:
            self.recording.errors.append("Envoy has no metrics")
        for name, labels in series - self._series:
            values = (("name", name), *sorted((f"label.{key}", value) for key, value in LABEL.findall(labels)))
            self.recording.records.add(Record("metric", "", values))
        self._series |= series
        return {name for name, _ in series} - known


@contextlib.asynccontextmanager
async def running(
    side: Side, recording: Recording, profile: Profile = Profile.COMPATIBLE, drain_seconds: int = 0
) -> AsyncIterator[Proxy]:
    """Serves the manifests in the side's folder."""
    runtime_flags = {"HashedNames": False, "FilterSlots": False} if side.is_reference else {}
    flags = ["--wasm-address=127.0.0.1:18002", f"--drain-timeout={drain_seconds}", "--orphan-grace=1"]
    process = agent.Agent(side.envoy, side.folder, profile, flags, runtime_flags, patches=True)
    try:
        yield Proxy(side, await process.start(side.binaries / "gateway-agent"), recording)
    finally:
        await process.stop()
