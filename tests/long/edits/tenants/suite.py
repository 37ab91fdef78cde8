"""The flags of the sequences, and the installation of each batch."""

import argparse
import contextlib
from collections.abc import AsyncIterator

from common import standalone
from common.installation import Installation
from common.suite import Batch, Suite
from common.verdict import Result
from gateway_testing.agent import Profile
from gateway_testing.machine import free_ports
from tenants import objects, world
from tenants.batch import Run
from tenants.cluster import Cluster

PROFILES = (Profile.COMPATIBLE, Profile.LEAN)


class Sequences(Suite):
    """Checks that an agent equals a fresh agent after any sequence of edits, mistakes and restarts."""

    case, cases = "sequence", "sequences"
    make_target, make_variable = "edits-tenants", "TENANTS"

    @staticmethod
    def add_flags(parser: argparse.ArgumentParser) -> None:
        parser.set_defaults(count=200, per_batch=10, patience=60, jobs=3)
        parser.add_argument("--cluster", action="store_true", help="edit the cluster of KUBECONFIG, with one job")

    def __init__(self, options: argparse.Namespace) -> None:
        super().__init__(options)
        if options.cluster:
            options.jobs = 1

    def batches(self) -> list[Batch]:
        if self.options.story:
            return []
        batches = []
        for index, selected in self.selection().items():
            # A sequence depends on the earlier ones of its batch, so those run too.
            numbers = list(range(index * self.options.per_batch, selected[-1] + 1))
            turn = 0 if self.options.cluster else index
            profile = PROFILES[turn // len(self.options.envoy) % len(PROFILES)]
            batches.append(self.batch(index, numbers, turn, profile, slots=None))
        return batches

    @contextlib.asynccontextmanager
    async def _installation(self, batch: Batch) -> AsyncIterator[Installation]:
        if not self.options.cluster:
            async with standalone.prepared(batch.setup, "agent", objects.PORTS) as installation:
                yield installation
            return
        with free_ports(objects.PORTS) as first_port:
            cluster = Cluster(batch.setup.plugin, first_port)
            try:
                yield cluster
            finally:
                await cluster.stop()

    async def run(self, batch: Batch, result: Result) -> None:
        async with self._installation(batch) as installation:
            run = Run(installation, batch.setup, self.options.patience)
            await run.start()
            for number, steps in zip(batch.numbers, world.sequences(self.options.seed, batch.index), strict=False):
                result.verdicts.append(await run.sequence(number, steps))
