"""Serves many cases with one agent and one Envoy, and probes them concurrently."""

import asyncio
import json
import random
import re
import tempfile
from dataclasses import dataclass, field
from pathlib import Path

import yaml

from gateway_testing import agent, manifests
from gateway_testing.agent import Api, LoadError
from gateway_testing.client import Client
from gateway_testing.data import Json, substitute
from gateway_testing.machine import MOCK_PORTS, free_ports
from gateway_testing.mocks.servers import Servers
from gateway_testing.samples import features, observation, predictions, probes, sites
from gateway_testing.samples.cases import Case, Layout
from pairs import bundles

CONCURRENT_CASES = 12
FILES = 4


@dataclass(frozen=True)
class Settings:
    """What all batches of one Envoy have in common."""

    agent: Path
    envoy: Path
    certificates: Path
    variables: dict[str, str]
    seed: int
    trace: bool
    keep: Path | None
    merge_gateways: bool


@dataclass
class Result:
    """What happened to a case. `findings` has the text of each finding, by `KIND CODE`."""

    load_error: str = ""
    envoy_too_old: bool = False
    findings: dict[str, str] = field(default_factory=dict)
    failures: dict[str, str] = field(default_factory=dict)
    required_failed: bool = False
    trace_errors: dict[str, str] = field(default_factory=dict)
    probes: int = 0
    traces: int = 0
    ruled_out: int = 0


def _write(folder: Path, objects: list[Json], chance: random.Random) -> None:
    chance.shuffle(objects)
    for index in range(FILES):
        manifests.write(folder, str(index), objects[index::FILES])


class _Batch:
    def __init__(self, settings: Settings, cases: list[Case], first_port: int) -> None:
        self.settings, self.first_port = settings, first_port
        self.profile = cases[0].profile
        self.servers = Servers(settings.certificates)
        self.cases = {f"g{port % 10000:04}": (case, port) for port, case in enumerate(cases, first_port + MOCK_PORTS)}
        self.results = {gateway: Result() for gateway in self.cases}
        self.slots = asyncio.Semaphore(CONCURRENT_CASES)

    async def run(self, folder: Path) -> dict[Case, Result]:
        async with self.servers.running(folder, self.first_port):
            self._write_manifests(folder)
            try:
                async with agent.running(self.settings.agent, self.settings.envoy, folder, self.profile) as api:
                    await self._examine(api, folder)
            except (LoadError, EOFError, ConnectionError) as error:
                self._blame(agent.rejections(folder) or [str(error)])
        return {case: self.results[gateway] for gateway, (case, _) in self.cases.items() if gateway in self.results}

    def _write_manifests(self, folder: Path) -> None:
        variables = {**self.settings.variables, **self.servers.variables}
        shared = sites.shared_objects(variables)
        for item in shared:
            if item["kind"] == "EnvoyProxy":
                item["spec"] = item["spec"] | {"mergeGateways": self.settings.merge_gateways}
        objects = list(shared)
        for gateway, (case, port) in self.cases.items():
            objects += (own := sites.objects_of_case(case, gateway, port, variables))
            if self.settings.keep:
                name = re.sub(r"[^\w+]+", "-", str(case))
                (self.settings.keep / f"{name}.yaml").write_text(yaml.safe_dump_all(own + shared))
        order = [str(case) for case, _ in self.cases.values()]
        _write(folder, objects, random.Random(f"{self.settings.seed} {order}"))

    def _blame(self, errors: list[str]) -> None:
        """Keeps the results of the cases that the errors name. The other cases have none, and must run again."""
        blamed = {gateway: error for error in errors for gateway in self.cases if gateway in error}
        if len(self.cases) == 1:
            blamed = dict.fromkeys(self.cases, errors[0])
        self.results = {gateway: Result(load_error=error) for gateway, error in blamed.items()}

    async def _examine(self, api: Api, folder: Path) -> None:
        version = await api.until_loaded()
        for gateway, (case, _) in self.cases.items():
            self.results[gateway].envoy_too_old = any(version < features.load()[name].since for name in case.names)
        if agent.rejections(folder):
            raise LoadError("Envoy rejected a resource")
        # The status and the predictions come first, because the agent revises both by the requests that it sees.
        rows = await api.status()
        for row in rows:
            subject = row["object"]
            if row["state"] in ("broken", "warning") and (result := self.results.get(subject["name"][:5])):
                result.findings[f"{subject['kind']} {row.get('code')}"] = row["why"]
        if self.settings.trace and any(case.layout is Layout.ALONE for case, _ in self.cases.values()):
            await self._check_bundle(folder, rows)
        await asyncio.gather(*(self._probe(api, gateway) for gateway in self.cases))
        if agent.rejections(folder):
            raise LoadError("Envoy rejected a resource")

    async def _check_bundle(self, folder: Path, rows: list[Json]) -> None:
        plugin = self.settings.agent.with_name("kubectl-gateway")
        redacted = [gateway for gateway, (case, _) in self.cases.items() if bundles.REDACTED_FEATURE in case.names]
        for name, fault in (await asyncio.to_thread(bundles.faults, plugin, folder, rows, redacted)).items():
            # A shared object belongs to all cases.
            for result in [self.results[name[:5]]] if name[:5] in self.results else self.results.values():
                result.failures["bundle"] = fault
                result.required_failed = True

    async def _probe(self, api: Api, gateway: str) -> None:
        (case, port), result = self.cases[gateway], self.results[gateway]
        tracing = self.settings.trace and not case.second_order and case.layout is not Layout.CONTROL
        planned = []
        traces: dict[str, Json] = {}
        for site in case.sites():
            own = sites.variables(gateway, port, site)
            variables = {**self.settings.variables, **self.servers.variables, **own}
            sender = Client(self.settings.certificates, str(own["HOST"]), port)
            site_probes, ruled_out = probes.of_site(site)
            result.ruled_out += ruled_out
            for probe in site_probes:
                request, expect = substitute(probe.request, variables), substitute(probe.expect, variables)
                trace = None
                if tracing and probe.traced:
                    query = predictions.trace_request(request, sender)
                    if (key := json.dumps(query)) not in traces:
                        traces[key] = await api.trace(gateway, query)
                    trace = traces[key]
                planned.append((probe, request, expect, sender, str(own["ID"]), trace))
        async with self.slots:
            for probe, request, expect, sender, backend, trace in planned:
                seen = await observation.observe(probe.step, request, expect, sender, self.servers, backend)
                result.probes += 1
                if wrong := observation.mismatches(expect, seen):
                    result.failures[probe.name] = "; ".join(wrong)
                    result.required_failed |= probe.required
                if trace:
                    result.traces += 1
                    if wrong := list(predictions.disagreements(trace, probe.step, seen)):
                        result.trace_errors[probe.name] = "; ".join(wrong)


def run(settings: Settings, cases: list[Case]) -> dict[Case, Result]:
    """The result of each case. They must have one profile.

    If Envoy rejects the batch, its parts run again until the causes are known.
    """
    with tempfile.TemporaryDirectory(prefix="pairs-") as folder, free_ports(MOCK_PORTS + len(cases)) as first_port:
        results = asyncio.run(_Batch(settings, cases, first_port).run(Path(folder)))
    rest = [case for case in cases if case not in results]
    for part in filter(None, [rest] if results else [rest[::2], rest[1::2]]):
        results |= run(settings, part)
    return results
