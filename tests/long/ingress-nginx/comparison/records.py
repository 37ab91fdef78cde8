"""The file with the responses of ingress-nginx.

A line `= DIGEST NAME` begins a scenario. Each further line has a request, and the fields in which its observation
differs from the baseline; null means absent. The line `rejected` says that nginx refused the configuration.
"""

import hashlib
import json
from dataclasses import asdict, dataclass
from pathlib import Path

from comparison.model import PLACEHOLDER, Observation, Request, Scenario

FILE = Path(__file__).resolve().parent.parent / "responses.txt"

_HEADING = "# The responses of ingress-nginx 1.15.1. Do not edit. See README.md and comparison/records.py."
_REJECTED = "rejected"


@dataclass(frozen=True)
class Record:
    digest: str
    lines: list[str]


def _baseline(scenario: Scenario, request: Request, is_forwarded: bool, is_asked: bool) -> Observation:
    """What the controller usually sends."""
    fields = {}
    common = {name.lower(): value for name, value in request.headers if name != "Connection"}
    common |= {"x-request-id": "generated", "x-real-ip": request.peer, "x-forwarded-for": request.peer}
    if request.scheme == "https":
        fields["got strict-transport-security"] = "max-age=31536000; includeSubDomains"
    if is_forwarded:
        fields |= {"status": "200", "method": request.method, "path": request.target, "version": "HTTP/1.1"}
        sent = common | dict.fromkeys(["host", "x-forwarded-host"], request.authority)
        sent |= dict.fromkeys(["x-forwarded-proto", "x-forwarded-scheme", "x-scheme"], request.scheme)
        sent["x-forwarded-port"] = "443" if request.scheme == "https" else "80"
        fields |= {f"sent {name}": value for name, value in sent.items()}
    if is_asked:
        fields |= {"auth method": "GET", "auth path": "/check", "auth version": "HTTP/1.1"}
        asked = common | {
            "host": f"auth.{PLACEHOLDER}.svc.cluster.local",
            "x-original-url": request.url,
            "x-original-method": request.method,
            "x-auth-request-redirect": request.target,
            "x-sent-from": "nginx-ingress-controller",
        }
        fields |= {f"asked {name}": value for name, value in asked.items()}
    return {name: value.replace(scenario.namespace, PLACEHOLDER) for name, value in fields.items()}


def digest(scenario: Scenario) -> str:
    """It covers the baselines, since they are part of what a line means."""
    requests = [[asdict(request), _baseline(scenario, request, True, True)] for request in scenario.requests]
    text = json.dumps([scenario.objects, scenario.shared, requests], sort_keys=True)
    return hashlib.sha256(text.encode()).hexdigest()[:12]


def encode(scenario: Scenario, observations: list[Observation] | None) -> Record:
    if observations is None:
        return Record(digest(scenario), [_REJECTED])
    lines = []
    for request, seen in zip(scenario.requests, observations, strict=True):
        usual = _baseline(scenario, request, "backend" in seen, "auth" in seen)
        changes = {name: seen.get(name) for name in sorted(usual | seen) if seen.get(name) != usual.get(name)}
        url = request.url.replace(scenario.namespace, PLACEHOLDER)
        lines.append(f"{request.method} {url} {json.dumps(changes, separators=(',', ':'))}")
    return Record(digest(scenario), lines)


def decode(scenario: Scenario, record: Record) -> list[Observation] | None:
    """None if nginx refused the configuration."""
    if record.lines == [_REJECTED]:
        return None
    observations = []
    for request, line in zip(scenario.requests, record.lines, strict=True):
        changes = json.loads(line.split(" ", 2)[2])
        fields = _baseline(scenario, request, "backend" in changes, "auth" in changes) | changes
        observations.append({name: value for name, value in fields.items() if value is not None})
    return observations


def read() -> dict[str, Record]:
    records = {}
    for block in FILE.read_text().split("\n= ")[1:]:
        title, *lines = block.splitlines()
        own_digest, _, name = title.partition(" ")
        records[name] = Record(own_digest, lines)
    return records


def write(records: dict[str, Record]) -> None:
    lines = [_HEADING]
    for name, record in records.items():
        lines += [f"= {record.digest} {name}", *record.lines]
    FILE.write_text("\n".join(lines) + "\n")
