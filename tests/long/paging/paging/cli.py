"""Runs one installation at one rate, and prints each target with its result."""

import argparse
import asyncio
import shutil
import tempfile
import time
from pathlib import Path
from random import Random

from gateway_testing import manifests
from gateway_testing.agent import Agent, Profile
from gateway_testing.machine import raise_file_limit
from paging import clients, gates, objects, pages, prometheus, queries
from paging.backends import Backend
from paging.plan import Behavior, Plan, generate
from paging.run import Run, Target
from paging.truth import Record

FIRST_BACKEND_PORT = 21000


async def _install(plan: Plan, folder: Path) -> dict[str, Backend]:
    behaviors = {route.service: Behavior.HEALTHY for route in plan.routes}
    behaviors |= {change.new_service: change.behavior for change in plan.changes}
    backends = {name: Backend(port) for port, name in enumerate(behaviors, FIRST_BACKEND_PORT)}
    shared = manifests.gateway(objects.GATEWAY_PORT)
    for name, backend in backends.items():
        await backend.behave(behaviors[name])
        shared += map(manifests.complete, objects.service(name, backend.port))
    manifests.write(folder, "shared", shared)
    for route in plan.routes:
        objects.write(folder, route.name, [objects.http_route(route)])
    return backends


async def _check_traffic(run: Run, random: Random) -> list[Target]:
    await clients.send(random, run.plan.routes, run.records, run.seconds)
    sent = sum(record.statuses.total() for record in run.records.values())
    rate = sent / (time.time() - run.started)
    unexpected = {host: record.unexpected for host, record in run.records.items() if record.unexpected}
    if unexpected:
        await run.miss("unexpected-responses", str(unexpected))
    return [
        Target("requests a second", f"{rate:,.0f}", rate > 0.9 * run.rate),
        Target("unexpected responses", f"{sum(unexpected.values())} of {sent:,}", not unexpected),
    ]


async def _measure(arguments: argparse.Namespace, folder: Path, evidence: Path) -> list[Target]:
    random = Random(f"{arguments.seed} {arguments.rate}")
    plan = generate(random, arguments.rate)
    backends = await _install(plan, folder)
    records = {host: Record() for host in [clients.UNKNOWN_HOST, *(route.name for route in plan.routes)]}
    flags = ["--drain-timeout=1", "--orphan-grace=1"]
    agent = Agent(
        arguments.envoy.resolve(), folder, Profile.COMPATIBLE, flags, metrics_address=prometheus.METRICS_ADDRESS
    )
    try:
        api = await agent.start(arguments.binaries.resolve() / "gateway-agent")
        await api.until_loaded()
        async with prometheus.running(arguments.prometheus.resolve(), evidence):
            plugin = arguments.binaries.resolve() / "kubectl-gateway"
            run = Run(arguments.rate, arguments.minutes * 60, plan, plugin, folder, evidence, backends, records)
            run.log(f"running for {arguments.minutes} minutes; the evidence is in {evidence}")
            parts = await asyncio.gather(
                _check_traffic(run, random), pages.check(run), queries.check_status(run), gates.check(run)
            )
            return [target for part in parts for target in part] + await queries.check_counts(run)
    finally:
        await agent.stop()
        shutil.copy(folder / "agent.log", evidence)


def _parse() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--binaries", type=Path, required=True, help="the directory with the agent and the plugin")
    parser.add_argument("--envoy", type=Path, required=True)
    parser.add_argument("--prometheus", type=Path, required=True)
    parser.add_argument("--evidence", type=Path, required=True, help="gets a new directory for each run")
    parser.add_argument("--rate", type=int, required=True, help="the mean number of requests a second")
    parser.add_argument("--minutes", type=int, default=30, help="below about 20, the outages are too short to page")
    parser.add_argument("--seed", type=int, default=1)
    arguments = parser.parse_args()
    if arguments.rate < 100:
        parser.error("--rate must be at least 100")
    if not 3 <= arguments.minutes <= 55:
        parser.error("--minutes must be from 3 to 55: a gate takes two minutes, and the agent keeps an hour")
    for binary in ("gateway-agent", "kubectl-gateway"):
        if not (arguments.binaries / binary).is_file():
            parser.error(f"{arguments.binaries} has no {binary}")
    return arguments


def main() -> int:
    arguments = _parse()
    raise_file_limit()
    evidence = arguments.evidence / f"{time.strftime('%Y%m%d-%H%M%S')}-{arguments.rate}"
    evidence.mkdir(parents=True)
    with tempfile.TemporaryDirectory() as folder:
        targets = asyncio.run(_measure(arguments, Path(folder), evidence))
    rows = [f"{'ok' if target.is_met else 'MISSED':8}{target.name:52}{target.measured}" for target in targets]
    result = "\n".join([f"{arguments.rate} requests a second, seed {arguments.seed}:", *rows, ""])
    (evidence / "result.txt").write_text(result)
    print(result)
    return 0 if all(target.is_met for target in targets) else 1
