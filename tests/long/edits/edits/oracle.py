"""Compares each request of an edit with the requests at rest."""

import re
from collections import Counter
from dataclasses import dataclass, field

from edits import injection
from edits.edit import STEPS, Edit, Probe, Version
from edits.model import MIRRORS
from edits.traffic import Exchange, Sender
from gateway_testing import client
from gateway_testing.client import CLOSED, TIMEOUT
from gateway_testing.data import Json
from gateway_testing.net.message import joined

# These differ between two requests to one version, or between a draining connection and another.
IGNORED_HEADERS = {"date", "connection", "x-probe", "x-request-id"}
# A bandwidth limit adds these only if it has delayed the response.
IGNORED_PREFIX = "x-slow-bandwidth-"
# Only the presence of these is compared.
VARYING = re.compile(r"set-cookie|x-envoy-upstream-service-time|.*-ms")
LOGIN_STATE = re.compile(r"\b(state|code_challenge)=[^&]*")
BACKEND_FIELDS = ("server", "version", "proxy", "tls", "sni", "certificate", "body", "trailers")

Facts = frozenset[str]


@dataclass(frozen=True)
class Outcome:
    """`facts` has the response, and what the last backend and the mirrors received."""

    facts: Facts
    attempts: tuple[Facts, ...]

    def is_among(self, known: set["Outcome"]) -> bool:
        """A retry picks its backend anew, so an earlier attempt may equal that of any known outcome."""
        attempts = {attempt for each in known for attempt in each.attempts}
        return any(each.facts == self.facts for each in known) and attempts.issuperset(self.attempts)

    def before_rotations(self, rotations: dict[str, str]) -> "Outcome":
        """The outcome with the first value of each credential that is replaced in place."""

        def restored(facts: Facts) -> Facts:
            pairs = (fact.partition("=") for fact in facts)
            return frozenset(name + sign + rotations.get(value, value) for name, sign, value in pairs)

        return Outcome(restored(self.facts), tuple(map(restored, self.attempts)))


@dataclass
class Verdict:
    """What happened to an edit. It is `visible` if its versions respond differently at rest."""

    title: str
    third_outcomes: list[str] = field(default_factory=list)
    not_judged: list[str] = field(default_factory=list)
    visible: bool = False
    requests: Counter[str] = field(default_factory=Counter)


def _headers(prefix: str, headers: dict[str, str]) -> set[str]:
    facts = set()
    for name in headers.keys() - IGNORED_HEADERS:
        if name.startswith(IGNORED_PREFIX):
            continue
        value = LOGIN_STATE.sub("", headers[name]) if name == "location" else headers[name]
        facts.add(f"{prefix}{name}" if VARYING.fullmatch(name) else f"{prefix}{name}={value}")
    return facts


def _received(role: str, seen: Json) -> Facts:
    fields = {f"{role}.{name}={seen[name]}" for name in BACKEND_FIELDS if seen.get(name)}
    return frozenset(fields | _headers(f"{role}.", seen["headers"]))


def outcome_of(exchange: Exchange) -> Outcome:
    """The parts of an exchange that are compared."""
    reply, attempts = exchange.reply, tuple(_received("backend", each) for each in exchange.attempts)
    mirrors = [_received("mirror", each) for each in exchange.received if each["server"] in MIRRORS]
    facts = _headers("", joined(reply.headers + reply.trailers)) | {f"body={reply.body!r}", f"attempts={len(attempts)}"}
    return Outcome(frozenset(facts.union(*attempts[-1:], *mirrors)), attempts)


def _describe(probe: Probe) -> str:
    request = probe.request
    line = f"{request.get('method', 'GET')} {client.target(request)} HTTP/{request['version']}"
    return f"{line} with {', '.join(request['headers'])}" if request.get("headers") else line


def _printable(fact: str) -> str:
    return (fact if fact.isprintable() else repr(fact))[:90]


def differences(rows: list[tuple[str, Outcome]]) -> str:
    """One line for each outcome, with its status, its servers, and the facts in which the outcomes differ."""
    forwarded = [each.facts for _, each in rows if each.attempts]
    common = frozenset.intersection(*(forwarded or [each.facts for _, each in rows]))
    lines = []
    for label, each in rows:
        shown = {fact for fact in each.facts if fact not in common or fact.startswith(":status") or ".server=" in fact}
        shown |= {f"earlier {fact}" for attempt in each.attempts[:-1] for fact in attempt - each.facts}
        lines.append(f"\n    {label}: {', '.join(_printable(fact) for fact in sorted(shown))}")
    return "".join(dict.fromkeys(lines))


def _has_failed(exchange: Exchange, probe: Probe, version: Version) -> bool:
    """A closed connection is the regular result of some HTTP probes, such as one without a client certificate."""
    status = exchange.reply.get(":status")
    if status == CLOSED:
        return bool(version.listener["protocol"] == "TCP")
    return status == TIMEOUT or (int(status) >= 500 and int(status) not in (probe.reply.get("status"), *version.errors))


def _at_rest(edit: Edit, index: int, exchanges: list[Exchange], verdict: Verdict) -> dict[int, set[Outcome]]:
    """The outcomes of each version, by its first step. Its later steps must repeat them."""
    known, probe = {}, edit.probes[index]
    for step in sorted({edit.first_step(step) for step in range(STEPS)}):
        version = edit.versions[step]
        sample = [each for each in exchanges if each.sender is Sender.AT_REST and each.steps.start == step]
        known[step] = set(map(outcome_of, sample))
        failed = any(_has_failed(each, probe, version) for each in sample)
        if len({each.facts for each in known[step]}) > version.spread[index] or failed:
            rows = differences([(f"({step})", each) for each in known[step]])
            verdict.not_judged.append(f"{_describe(probe)} fails or varies at rest{rows}")
    return known


def _is_outcome_of(outcome: Outcome, version: set[Outcome], rotations: dict[str, str]) -> bool:
    if not rotations:
        return outcome.is_among(version)
    return outcome.before_rotations(rotations).is_among({each.before_rotations(rotations) for each in version})


def _judge_probe(edit: Edit, index: int, exchanges: list[Exchange], verdict: Verdict) -> None:
    known = _at_rest(edit, index, exchanges, verdict)
    verdict.visible |= len({frozenset(each.facts for each in outcomes) for outcomes in known.values()}) > 1
    wrong: dict[Outcome, list[Exchange]] = {}
    rotations = injection.rotations(edit)
    for exchange in exchanges:
        outcome = outcome_of(exchange)
        verdict.requests[exchange.sender.value] += 1
        current = [known[edit.first_step(step)] for step in exchange.steps]
        # During a change, a backend may get its own old or new credential with either version.
        in_place = {} if exchange.sender is Sender.AT_REST else rotations
        if not any(_is_outcome_of(outcome, version, in_place) for version in current):
            verdict.requests["with a third outcome"] += 1
            wrong.setdefault(outcome, []).append(exchange)
    for outcome, (first, *more) in wrong.items():
        steps = sorted({edit.first_step(step) for step in first.steps})
        rows = [("got", outcome), *((f"({step})", each) for step in steps for each in known[step])]
        when = f"{first.sender.value}, {first.seconds_after_change:.1f} s after step {first.steps[-1]}"
        verdict.third_outcomes.append(
            f"{_describe(edit.probes[index])}, {when}, and {len(more)} more{differences(rows)}"
        )


def judge(edit: Edit, exchanges: list[list[Exchange]]) -> Verdict:
    """`exchanges` has the requests of each probe."""
    verdict = Verdict(str(edit))
    for index, own in enumerate(exchanges):
        _judge_probe(edit, index, own, verdict)
    return verdict
