"""Divides the rounds into batches, runs them, and reports."""

import argparse
import statistics
import time
from collections import Counter
from concurrent.futures import ProcessPoolExecutor
from pathlib import Path

from mistakes import batch, catalogue, script
from mistakes.batch import Plan, Result
from mistakes.verdict import Verdict

AGENT = "gateway-agent"
TARGET_SECONDS = 5


def _arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(
        prog="make edits-mistakes",
        description="Checks that an object that Envoy rejects closes its own rules, and affects no other request.",
    )
    add = parser.add_argument
    add("--binaries", type=Path, required=True, metavar="DIR", help="the directory of gateway-agent")
    add("--envoy", type=Path, required=True, action="append", help="an Envoy binary; the batches use them in turn")
    add("--count", type=int, default=500, help="the number of rounds")
    add("--seed", type=int, default=1, help="selects the rounds")
    add("--per-batch", type=int, default=25, metavar="N", help="the number of rounds that share an agent")
    add("--only", type=int, nargs="+", metavar="ROUND", help="run only these rounds, each with its own agent")
    add("--batch", type=int, nargs="+", help="run only these batches")
    add("--mistakes", nargs="+", choices=list(catalogue.load()), metavar="NAME", help="use only these mistakes")
    add("--slots", choices=["on", "off"], help="FilterSlots in all batches (default: on in half of them)")
    add("--limit", type=float, default=TARGET_SECONDS, metavar="SECONDS", help="fail an undisturbed round after this")
    add("--patience", type=float, default=60, metavar="SECONDS", help="fail any round that is not at rest after this")
    add("--rate", type=int, default=60, help="the requests per second of a batch")
    add("--jobs", type=int, default=3, help="the number of batches that run at once")
    add("--keep", type=Path, metavar="DIR", help="write the manifests and the agent's log into DIR")
    arguments = parser.parse_args()
    if min(arguments.count, arguments.per_batch, arguments.rate, arguments.jobs) < 1:
        parser.error("--count, --per-batch, --rate and --jobs must be at least 1")
    if not (arguments.binaries / AGENT).is_file():
        parser.error(f"{arguments.binaries / AGENT} does not exist")
    return arguments


def _selection(arguments: argparse.Namespace) -> list[range]:
    """The numbers of each agent's rounds."""
    size = arguments.per_batch
    if arguments.only:
        return [range(number, number + 1) for number in arguments.only]
    if arguments.batch:
        return [range(index * size, (index + 1) * size) for index in arguments.batch]
    return [range(first, min(first + size, arguments.count)) for first in range(0, arguments.count, size)]


def _plans(arguments: argparse.Namespace) -> list[Plan]:
    selection = _selection(arguments)
    names = arguments.mistakes or list(catalogue.load())
    rounds = script.generate(arguments.seed, max(numbers.stop for numbers in selection), names)
    plans = []
    for numbers in selection:
        index = numbers.start // arguments.per_batch
        turn, envoy = divmod(index, len(arguments.envoy))
        plan = Plan(
            index=index,
            rounds=[rounds[number] for number in numbers],
            agent=arguments.binaries.resolve() / AGENT,
            envoy=arguments.envoy[envoy].resolve(),
            slots=arguments.slots == "on" if arguments.slots else turn % 2 == 0,
            rate=arguments.rate,
            patience=arguments.patience,
            keep=arguments.keep,
        )
        plans.append(plan)
    return plans


def _command(arguments: argparse.Namespace, number: int) -> str:
    flags = f"--seed {arguments.seed} --per-batch {arguments.per_batch} --only {number}"
    flags += f" --mistakes {' '.join(arguments.mistakes)}" if arguments.mistakes else ""
    flags += f" --slots {arguments.slots}" if arguments.slots else ""
    return f'make edits-mistakes BINARIES={arguments.binaries} MISTAKES="{flags}"'


def _check_limit(verdict: Verdict, limit: float) -> None:
    """After a disturbance, the times include the start of a process and Envoy's backoff, so they have no limit."""
    times = {"the culprit was closed": verdict.closed_seconds, "the edit was served": verdict.served_seconds}
    for what, seconds in times.items():
        if not verdict.round.disturbance and seconds is not None and seconds > limit:
            verdict.late.append(f"{what} after {seconds:.1f} s, and the limit is {limit:g} s")


def _report_batch(arguments: argparse.Namespace, plan: Plan, result: Result) -> None:
    layout = f"slots {'on' if plan.slots else 'off'}"
    print(f"batch {plan.index}: {len(plan.rounds)} rounds, Envoy {result.envoy}, {layout}")
    for verdict in result.verdicts:
        if verdict.failures:
            number = verdict.round.number
            heading = f"error: round {number}: {verdict.round}"
            print(heading, *verdict.failures, f"repeat: {_command(arguments, number)}", sep="\n  ")
    print(end="", flush=True)


def _times(seconds: list[float | None]) -> str:
    known = [each for each in seconds if each is not None]
    line = f"{len(seconds)} rounds"
    if known:
        slow = sum(each > TARGET_SECONDS for each in known)
        line += f", median {statistics.median(known):.1f} s, most {max(known):.1f} s, {slow} over {TARGET_SECONDS} s"
    return f"{line}, {len(seconds) - len(known)} never"


def _report_totals(verdicts: list[Verdict]) -> None:
    kinds = Counter(kind for each in verdicts for kind in set().union(*each.rejected.values()))
    print(f"rounds with a NACK of a {', '.join(f'{kind}: {count}' for kind, count in sorted(kinds.items()))}")
    for title, disturbed in (("undisturbed", False), ("after a disturbance", True)):
        own = [each for each in verdicts if bool(each.round.disturbance) == disturbed]
        print(f"culprit closed, {title}: {_times([each.closed_seconds for each in own])}")
        print(f"innocent edit served, {title}: {_times([each.served_seconds for each in own if each.round.edit])}")
    counts = {
        "clean": sum(not each.failures for each in verdicts),
        "with a third outcome of another Route": sum(bool(each.third_outcomes) for each in verdicts),
        "with a third outcome of the culprit": sum(bool(each.own_outcomes) for each in verdicts),
        "with an innocent object blamed": sum(bool(each.blamed) for each in verdicts),
        "with a crash of Envoy": sum(bool(each.crashes) for each in verdicts),
        "late": sum(bool(each.late) for each in verdicts),
        "not judged": sum(bool(each.not_judged) for each in verdicts),
    }
    summary = ", ".join(f"{count} {name}" for name, count in counts.items())
    print(f"{len(verdicts)} rounds with {sum(each.requests for each in verdicts)} requests: {summary}")


def main() -> int:
    """Returns the exit code."""
    arguments, started = _arguments(), time.monotonic()
    plans, verdicts = _plans(arguments), []
    with ProcessPoolExecutor(arguments.jobs) as pool:
        for plan, result in zip(plans, pool.map(batch.run, plans), strict=True):
            for verdict in result.verdicts:
                _check_limit(verdict, arguments.limit)
            _report_batch(arguments, plan, result)
            verdicts += result.verdicts
    _report_totals(verdicts)
    passed = not any(each.failures for each in verdicts)
    print(f"{'passed' if passed else 'failed'} in {time.monotonic() - started:.0f} s")
    return 0 if passed else 1
