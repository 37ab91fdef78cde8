"""A scene of samples: each case has a listener, and its probes are sent once."""

import asyncio
import contextlib
import functools
import itertools
import json
from collections.abc import AsyncIterator
from dataclasses import dataclass, replace

from gateway_testing import manifests
from gateway_testing.agent import Profile
from gateway_testing.client import Client
from gateway_testing.data import Json, Variables, merge, substitute
from gateway_testing.mocks.servers import Servers
from gateway_testing.samples import observation, probes, sites
from gateway_testing.samples.cases import Site
from gateway_testing.samples.features import Feature
from wire import proxy, telemetry
from wire.proxy import Side
from wire.records import Record, Recording
from wire.telemetry import Telemetry

MOCKS_PORT, LAST_PORT = 20000, 20099
GATEWAY, LAST = "edge", "the-last-request"
CONCURRENT_CASES = 12
# Envoy first asks for a load report at a random time within the sample's period of 10 s.
LOAD_REPORT_SECONDS = 11
# What the client sees, and what shows a load balancer's or a pool's choices.
RESPONSE_KEYS = ("status", "headers", "names", "body", "trailers", "tls", "alpn", "maxStreams", "attempts")
# The load balancer may pick either of a case's two endpoints. The probe's expectation says whether it may.
EITHER = {"127.0.0.1:20000": "EITHER", "127.0.0.1:20001": "EITHER", "main": "EITHER", "second": "EITHER"}


@dataclass(frozen=True)
class Sample:
    """One or two features on one route."""

    features: tuple[Feature, ...]

    @property
    def name(self) -> str:
        return "+".join(feature.name for feature in self.features)

    @functools.cached_property
    def site(self) -> Site:
        """Raises ConflictError if the features set one field."""
        needs: Json = functools.reduce(merge, (feature.needs for feature in self.features))
        sample = functools.reduce(merge, (feature.sample for feature in self.features))
        return Site("a", list(self.features), sample, {"tls": needs.get("tls", False)})

    @property
    def needs_own_gateway(self) -> bool:
        """Whether it sets a field of its Gateway, or attaches a policy to all of it."""
        return "Gateway" in self.site.sample or "$GATEWAY" in json.dumps(self.site.sample)


@contextlib.asynccontextmanager
async def mocks(side: Side, recording: Recording) -> AsyncIterator[tuple[Servers, Variables]]:
    """The mock servers, and the variables of the samples."""
    servers = Servers(side.shared)
    servers.on_call = functools.partial(telemetry.record_call, recording)
    async with servers.running(side.folder, MOCKS_PORT):
        yield servers, {**side.variables, **servers.variables}


def shared_objects(variables: Variables, settings: Json, merged: bool = False) -> list[Json]:
    """The objects that all samples refer to, with the `telemetry` of the EnvoyProxy."""
    objects = sites.shared_objects(variables)
    for item in objects:
        if item["kind"] == "EnvoyProxy":
            item["spec"] |= {"mergeGateways": merged, "telemetry": settings}
    return objects


@dataclass(frozen=True)
class Samples:
    """The samples share one Gateway. If one needs its own, each gets one, and they are merged."""

    name: str
    samples: list[Sample]
    telemetry: Telemetry = Telemetry.LOGS
    profile: Profile = Profile.COMPATIBLE
    hashes: bool = True
    slots: bool = True
    # A part of a scene may lack the sample that makes its clusters keep their names, or that ends its slots.
    is_whole: bool = True

    @property
    def _merged(self) -> bool:
        return any(sample.needs_own_gateway for sample in self.samples)

    def _places(self, variables: Variables) -> list[tuple[Sample, Variables]]:
        """The variables of each sample."""
        places: list[tuple[Sample, Variables]] = []
        for port, sample in enumerate(self.samples, LAST_PORT + 1):
            name = f"{sample.name.replace('+', '-').replace('.', '')[:36]}-{port}"
            own: Variables = {
                "GATEWAY": name if self._merged else GATEWAY,
                "ID": name,
                "PORT": port,
                "HOST": "a.example.com",
            }
            places.append((sample, {**variables, **own}))
        return places

    def _objects(self, side: Side, variables: Variables) -> list[Json]:
        gateways: dict[str, Json] = {GATEWAY: {"listeners": [{"name": LAST, "port": LAST_PORT, "protocol": "HTTP"}]}}
        objects = []
        for sample, own in self._places(variables):
            fields = substitute(sample.site.sample.get("Gateway", {}), own)
            spec = gateways.setdefault(str(own["GATEWAY"]), {"listeners": [], **fields})
            spec["listeners"].append(sites.listener(sample.site, int(own["PORT"])) | {"name": own["ID"]})
            objects += [substitute(short, own) for short in sites.objects(replace(sample.site, letter="$ID"))]
        for name, spec in gateways.items():
            objects.append({"kind": "Gateway", "name": name, "spec": {"gatewayClassName": "pairs", **spec}})
        shared = shared_objects(variables, telemetry.settings(self.telemetry, side.folder), self._merged)
        return [*shared, *map(manifests.complete, objects)]

    async def play(self, side: Side, recording: Recording) -> None:
        """Records the responses, what the mocks received, the logs, the spans and the metrics."""
        async with mocks(side, recording) as (servers, variables):
            manifests.write(side.folder, "all", self._objects(side, variables))
            wasm = {f"http://127.0.0.1:{variables['HELPER']}/filter.wasm": {"sha256": variables["WASM_HASH"]}}
            (side.folder / "externals.json").write_text(json.dumps({"wasm": wasm}))
            async with proxy.running(side, recording, self.profile) as envoy:
                # A CRD's validation may refuse a pair. Both sides must then close it alike.
                await envoy.settle(may_be_invalid=any(len(sample.features) > 1 for sample in self.samples))
                if self.is_whole:
                    await envoy.check_rewrites(self.hashes, self.slots)
                limit = asyncio.Semaphore(CONCURRENT_CASES)
                places = self._places(variables)
                has_reports = any("outOfBand" in json.dumps(sample.site.sample) for sample in self.samples)
                reports = asyncio.sleep(LOAD_REPORT_SECONDS if has_reports else 0)
                await asyncio.gather(reports, *(_probe(side, recording, servers, limit, *place) for place in places))
                await self._flush(side, recording)
                await envoy.record_metrics()
            for key, requests in servers.received.items():
                for seen in requests:
                    received = {name: value for name, value in seen.items() if name != "connection"}
                    recording.add("backend", received, key.partition(" ")[0])
        telemetry.record_files(recording, side.folder)
        if missing := {"text-log", "json-log"} - _channels_with_last_request(recording):
            recording.errors.append(f"the last request is not in {missing}")
        recording.records = set(map(self._without_choice, recording.records))

    async def _flush(self, side: Side, recording: Recording) -> None:
        """Envoy has one worker, so a collector that has the last request has all others."""

        async def has_arrived() -> bool:
            await Client(side.shared, "a.example.com", LAST_PORT).send({}, LAST)
            return _channels_with_last_request(recording).issuperset(self.telemetry.channels)

        if not await proxy.until(has_arrived):
            recording.errors.append(f"the last request is not in all of {self.telemetry.channels}")

    @functools.cached_property
    def _balanced(self) -> tuple[str, ...]:
        """The starts of the probes' keys of the samples with two endpoints."""
        endpoints = {each.name: each.site.sample.get("Backend", {}).get("endpoints", []) for each in self.samples}
        return tuple(f"{name} " for name, own in endpoints.items() if len(own) > 1)

    def _without_choice(self, record: Record) -> Record:
        if not any(value.startswith(self._balanced) for _, value in record.values):
            return record
        return record.renamed(EITHER)


def _channels_with_last_request(recording: Recording) -> set[str]:
    return {record.channel for record in recording.records if any(value == LAST for _, value in record.values)}


async def _probe(
    side: Side, recording: Recording, servers: Servers, limit: asyncio.Semaphore, sample: Sample, own: Variables
) -> None:
    sender = Client(side.shared, str(own["HOST"]), int(own["PORT"]))
    async with limit:
        for probe in probes.of_site(sample.site)[0]:
            request, expect = substitute(probe.request, own), substitute(probe.expect, own)
            keys = (f"{sample.name} {probe.name} try {number}" for number in itertools.count(1))
            seen = await observation.observe(probe.step, request, expect, sender, servers, str(own["ID"]), keys)
            wrong = observation.mismatches(expect, seen)
            response = {key: seen[key] for key in RESPONSE_KEYS if key in seen}
            recording.add("response", response | {"probe": probe.name, "as expected": not wrong}, sample.name)
            # A pair may be refused. A sample that has no effect would compare nothing.
            if wrong and side.is_reference and len(sample.features) == 1:
                recording.errors.append(f"{probe.name} fails: {'; '.join(wrong)}")
