"""Compares each request of an edit with the requests at rest, and judges what its neighbor saw."""

from itertools import pairwise

from common.outcome import Outcome, differences, outcome_of
from common.traffic import Exchange, Probe, Sender
from common.verdict import Failure, Verdict
from edits import injection
from edits.edit import STEPS, Edit, Version
from edits.limits import Limit
from edits.neighbor import Experience
from gateway_testing import client
from gateway_testing.client import CLOSED, TIMEOUT

# These say nothing about edits of a Route with filter slots.
COUNTED_APART = (Limit.NO_SLOTS, Limit.LISTENER)


def _describe(probe: Probe) -> str:
    request = probe.request
    line = f"{request.get('method', 'GET')} {client.target(request)} HTTP/{request['version']}"
    return f"{line} with {', '.join(request['headers'])}" if request.get("headers") else line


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
            verdict.fail(Failure.NOT_JUDGED, f"{_describe(probe)} fails or varies at rest{rows}")
    return known


def _is_outcome_of(outcome: Outcome, version: set[Outcome], rotations: dict[str, str]) -> bool:
    if not rotations:
        return outcome.is_among(version)
    return outcome.before_rotations(rotations).is_among({each.before_rotations(rotations) for each in version})


def _judge_probe(edit: Edit, index: int, exchanges: list[Exchange], verdict: Verdict) -> bool:
    """Returns whether the versions respond differently at rest."""
    known = _at_rest(edit, index, exchanges, verdict)
    wrong: dict[Outcome, list[Exchange]] = {}
    rotations = injection.rotations(edit)
    for exchange in exchanges:
        outcome = outcome_of(exchange)
        verdict.figures.counts[f"requests {exchange.sender.value}"] += 1
        current = [known[edit.first_step(step)] for step in exchange.steps]
        # During a change, a backend may get its own old or new credential with either version.
        in_place = {} if exchange.sender is Sender.AT_REST else rotations
        if any(_is_outcome_of(outcome, version, in_place) for version in current):
            continue
        if any(old != new and outcome.is_redirected_between(old, new) for old, new in pairwise(current)):
            verdict.figures.counts["requests whose internal redirect got the next version"] += 1
        else:
            verdict.figures.counts["requests with a third outcome"] += 1
            wrong.setdefault(outcome, []).append(exchange)
    for outcome, (first, *more) in wrong.items():
        steps = sorted({edit.first_step(step) for step in first.steps})
        rows = [("got", outcome), *((f"({step})", each) for step in steps for each in known[step])]
        when = f"{first.sender.value}, {first.seconds_after_change:.1f} s after step {first.steps[-1]}"
        verdict.fail(
            Failure.THIRD_OUTCOME, f"{_describe(edit.probes[index])}, {when}, and {len(more)} more{differences(rows)}"
        )
    return len({frozenset(each.facts for each in outcomes) for outcomes in known.values()}) > 1


def judge(edit: Edit, exchanges: list[list[Exchange]], verdict: Verdict) -> None:
    """`exchanges` has the requests of each probe."""
    is_visible = False
    for index, own in enumerate(exchanges):
        is_visible |= _judge_probe(edit, index, own, verdict)
    verdict.figures.shares["edits that change an outcome at rest"].append(is_visible)


def judge_neighbor(seen: Experience, limit: Limit | None, verdict: Verdict) -> None:
    """Only a `limit` allows a drain."""
    verdict.fail(Failure.NEIGHBOR, *seen.errors)
    has_drained = bool(seen.drain_signs)
    if has_drained and not limit:
        verdict.fail(Failure.DRAIN, ", ".join(f"{sign} {when}" for sign, when in seen.drain_signs.items()))

    figures = verdict.figures
    figures.counts["neighbors, messages echoed"] += seen.messages
    figures.counts.update(f"neighbors, {sign}" for sign in seen.drain_signs)
    if limit and limit in COUNTED_APART:
        figures.shares[f"drained, other edits ({limit.value})"].append(has_drained)
        return
    reason = f"a known limit ({limit.value})" if limit else "no known limit"
    figures.shares["drained, edits of a Route or its policies"].append(has_drained)
    figures.shares[f"drained, edits of a Route with {reason}"].append(has_drained)
