"""Divides the edits into rounds, runs them, and reports."""

import argparse
import gc
import time
from collections import Counter
from concurrent.futures import ProcessPoolExecutor
from pathlib import Path

from edits import drains, generator, rounds
from edits.rounds import Plan, Result
from gateway_testing.agent import Profile
from gateway_testing.machine import raise_file_limit

# A Gateway has at most 64 listeners, and one is the marker.
MOST_PER_ROUND = 63
RESTART_EVERY = 3
WITHOUT_SLOTS_EVERY = 5
AGENT = "gateway-agent"


def _arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(
        prog="make edits",
        description="Checks that one version handles each request, and that an edit of a Route drains no listener.",
    )
    add = parser.add_argument
    add("--binaries", type=Path, required=True, metavar="DIR", help="the directory of gateway-agent")
    add("--envoy", type=Path, required=True, action="append", help="an Envoy binary; the rounds use them in turn")
    add("--count", type=int, default=1000, help="the number of edits")
    add("--seed", type=int, default=1, help="selects the edits")
    add("--per-round", type=int, default=50, metavar="N", help="the number of edits that share an agent and an Envoy")
    add("--only", type=int, nargs="+", metavar="EDIT", help="run only these edits, with the settings of their rounds")
    add("--round", type=int, nargs="+", help="run only these rounds")
    add("--upgrade-from", type=Path, metavar="DIR", help="start each round with the agent in DIR, and upgrade it")
    add("--upgrade-late", action="store_true", help="let the older agent send a part of the change before the upgrade")
    add("--no-op", action="store_true", help="change nothing, to show that the test has no false alarms")
    add("--slots", choices=["on", "off"], help="FilterSlots in all rounds (default: off in every fifth round)")
    add("--drain", type=int, default=12, metavar="SECONDS", help="Envoy's drain time")
    add("--rate", type=int, default=200, help="the requests per second of a round during a change")
    add("--jobs", type=int, default=2, help="the number of rounds that run at once")
    add("--keep", type=Path, metavar="DIR", help="write the manifests and the log of each round into DIR")
    arguments = parser.parse_args()
    if not 1 <= arguments.per_round <= MOST_PER_ROUND:
        parser.error(f"--per-round must be from 1 to {MOST_PER_ROUND}")
    if min(arguments.drain, arguments.rate, arguments.jobs) < 1:
        parser.error("--drain, --rate and --jobs must be at least 1")
    for folder in filter(None, (arguments.binaries, arguments.upgrade_from)):
        if not (folder / AGENT).is_file():
            parser.error(f"{folder / AGENT} does not exist")
    return arguments


def _has_slots(choice: str | None, index: int) -> bool:
    return choice == "on" if choice else index % WITHOUT_SLOTS_EVERY != WITHOUT_SLOTS_EVERY - 1


def _plans(arguments: argparse.Namespace) -> list[Plan]:
    size, profiles = arguments.per_round, list(Profile)
    of_rounds = [index * size + offset for index in arguments.round or [] for offset in range(size)]
    numbers: dict[int, list[int]] = {}
    for number in sorted(set(arguments.only or of_rounds or range(arguments.count))):
        numbers.setdefault(number // size, []).append(number)
    agent = arguments.binaries.resolve() / AGENT
    return [
        Plan(
            index=index,
            seed=arguments.seed,
            numbers=own,
            profile=profiles[index % len(profiles)],
            slots=_has_slots(arguments.slots, index),
            envoy=arguments.envoy[index // len(profiles) % len(arguments.envoy)].resolve(),
            agent=arguments.upgrade_from.resolve() / AGENT if arguments.upgrade_from else agent,
            next_agent=agent if arguments.upgrade_from or index % RESTART_EVERY == RESTART_EVERY - 1 else None,
            kill_early=bool(arguments.upgrade_from) and not arguments.upgrade_late,
            drain_seconds=arguments.drain,
            rate=arguments.rate,
            no_op=arguments.no_op,
            keep=arguments.keep,
        )
        for index, own in numbers.items()
    ]


def _command(arguments: argparse.Namespace, selection: str) -> str:
    flags = f"--seed {arguments.seed} --per-round {arguments.per_round} --drain {arguments.drain} {selection}"
    flags += f" --upgrade-from {arguments.upgrade_from}" if arguments.upgrade_from else ""
    flags += " --upgrade-late" if arguments.upgrade_late else ""
    flags += f" --slots {arguments.slots}" if arguments.slots else ""
    flags += " --no-op" if arguments.no_op else ""
    return f'make edits BINARIES={arguments.binaries} EDITS="{flags}"'


def _report_round(arguments: argparse.Namespace, plan: Plan, result: Result) -> None:
    restart = ", agent upgraded" if arguments.upgrade_from else ", agent restarted"
    print(
        f"round {plan.index}: {len(plan.numbers)} edits, Envoy {result.envoy}, {plan.profile.value}, "
        f"slots {'on' if plan.slots else 'off'}, "
        f"{result.shared_clusters} shared clusters{restart if plan.next_agent else ''}, "
        f"steps of {', '.join(f'{seconds:.1f}' for seconds in result.step_seconds)} s"
    )
    if result.error:
        print(f"error: round {plan.index}: {result.error}\n  repeat: {_command(arguments, f'--round {plan.index}')}")
    for number, verdict in result.verdicts.items():
        lines = [f"third outcome: {each}" for each in verdict.third_outcomes]
        lines += [f"not judged: {each}" for each in verdict.not_judged]
        lines += result.drains[number].failures if number in result.drains else []
        if lines:
            heading = f"error: edit {number} ({generator.kind_of(number).value}): {verdict.title}"
            print(heading, *lines, f"repeat: {_command(arguments, f'--only {number}')}", sep="\n  ")
    print(end="", flush=True)


def _report_totals(total: int, results: list[Result]) -> bool:
    """Returns whether each edit was judged, and had no third outcome."""
    verdicts = [verdict for result in results for verdict in result.verdicts.values()]
    wrong = sum(bool(each.third_outcomes) for each in verdicts)
    clean = sum(not each.third_outcomes and not each.not_judged for each in verdicts)
    requests = sum((each.requests for each in verdicts), Counter[str]())
    print(f"requests: {'; '.join(f'{count} {name}' for name, count in sorted(requests.items()))}")
    print(f"{sum(each.visible for each in verdicts)} edits change an outcome at rest")
    print(f"{total} edits: {clean} clean, {wrong} with a third outcome, {total - clean - wrong} not judged")
    return clean == total > 0


def _report_drains(results: list[Result]) -> bool:
    """Returns whether each neighbor's streams opened, and only an edit with a known limit disturbed them."""
    verdicts = [verdict for result in results for verdict in result.drains.values()]
    print(*drains.summary(verdicts), sep="\n")
    return not any(each.failures for each in verdicts)


def _prepare_worker() -> None:
    """A round has thousands of connections, and keeps each request until its end."""
    raise_file_limit()
    gc.set_threshold(100_000)


def main() -> int:
    """Returns the exit code."""
    arguments, started = _arguments(), time.monotonic()
    plans, results = _plans(arguments), []
    with ProcessPoolExecutor(arguments.jobs, initializer=_prepare_worker) as pool:
        for plan, result in zip(plans, pool.map(rounds.run, plans), strict=True):
            _report_round(arguments, plan, result)
            results.append(result)
    passed = _report_totals(sum(len(plan.numbers) for plan in plans), results)
    passed &= _report_drains(results)
    print(f"{'passed' if passed else 'failed'} in {time.monotonic() - started:.0f} s")
    return 0 if passed else 1
