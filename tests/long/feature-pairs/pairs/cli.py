"""Selects the cases, runs them with each Envoy, and reports."""

import argparse
import functools
import random
import sys
import tempfile
import time
from collections import Counter
from collections.abc import Iterable
from concurrent.futures import Executor, ProcessPoolExecutor
from dataclasses import replace
from pathlib import Path

from gateway_testing.agent import Profile
from gateway_testing.mocks import credentials, services
from gateway_testing.samples import cases, features
from gateway_testing.samples.cases import Case
from pairs import batch, coverage, verdicts
from pairs.batch import Result, Settings
from pairs.verdicts import Outcome

BATCH_SIZE = 40
# If more cases fail, running each alone would take too long. They run again in smaller batches first.
MAX_ALONE = 60

# With this value of --proxy-profile, one pair in LEAN_EVERY has the lean profile.
MIXED = "Mixed"
LEAN_EVERY = 3

# Pairs whose interaction no other test covers.
ALWAYS_SAMPLED = [{"bandwidth-limit", "ext-proc"}]


def _arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(
        description="Checks that each pair of features works, or that the status says why."
    )
    add = parser.add_argument
    add("--agent", type=Path, required=True, help="the gateway-agent binary, with kubectl-gateway beside it")
    add("--envoy", type=Path, required=True, action="append", help="an Envoy binary; trace is compared with the first")
    add("--sample", type=int, metavar="N", help="run N of the pairs, each in two orders")
    add("--seed", type=int, default=1, help="selects the sample and the order of objects and files")
    add("--only", action="append", metavar="A[+B]", help="run one pair, or all pairs of one feature; can be repeated")
    add("--alone", action="store_true", help="run each feature alone and without its fields, and no pairs")
    add(
        "--proxy-profile",
        choices=[*(profile.value for profile in Profile), MIXED],
        default=Profile.COMPATIBLE.value,
        help=f"the profile of all cases; with {MIXED}, one pair in {LEAN_EVERY} is lean",
    )
    add("--unmerged", action="store_true", help="give each case its own agent and Envoy, without mergeGateways; slow")
    add("--keep", type=Path, metavar="DIR", help="write the manifests of each case into DIR")
    add("--jobs", type=int, default=4, help="the number of agents that run at once")
    add("--verbose", action="store_true", help="also list the pairs that are explained or refused")
    arguments = parser.parse_args()
    if unknown := {name for only in arguments.only or [] for name in only.split("+")} - features.load().keys():
        parser.error(f"unknown features: {', '.join(sorted(unknown))}; see {features.FOLDER}")
    return arguments


def _with_profile(selected: Iterable[Case], choice: str) -> list[Case]:
    if choice != MIXED:
        return [replace(case, profile=Profile(choice)) for case in selected]
    return [
        replace(case, profile=Profile.LEAN) if len(case.names) > 1 and position % LEAN_EVERY == 1 else case
        for position, case in enumerate(selected)
    ]


def _select(arguments: argparse.Namespace) -> tuple[list[Case], int]:
    """The cases to run, and the number of pairs whose features conflict."""
    wanted = [set(only.split("+")) for only in arguments.only or []] or [set()]
    if arguments.alone:
        alone = cases.singles(sorted(set().union(*wanted)) or list(features.load()))
        return _with_profile(alone, arguments.proxy_profile), 0
    candidates = [case for case in cases.pairs() if any(names <= set(case.names) for names in wanted)]
    pairs = [case for case in candidates if not case.conflicts()]
    conflicts = len(candidates) - len(pairs)
    random.Random(arguments.seed).shuffle(pairs)
    pairs = sorted(pairs, key=lambda case: set(case.names) not in ALWAYS_SAMPLED)[: arguments.sample]
    pairs = _with_profile(pairs, arguments.proxy_profile)
    reordered = [case.reordered() for case in pairs if arguments.sample or case.has_two_listeners]
    names = (
        sorted({name for case in pairs for name in case.names})
        if arguments.only or arguments.unmerged
        else list(features.load())
    )
    return [*_with_profile(cases.singles(names), arguments.proxy_profile), *pairs, *reordered], conflicts


def _run(pool: Executor, settings: Settings, selected: list[Case], size: int) -> dict[Case, Result]:
    if not settings.merge_gateways:
        size = 1
    groups = [[case for case in selected if case.profile is profile] for profile in Profile]
    batches = [group[start : start + size] for group in groups for start in range(0, len(group), size)]
    results: dict[Case, Result] = {}
    for part in pool.map(functools.partial(batch.run, settings), batches):
        results |= part
        if sys.stderr.isatty():
            print(f"{len(results)} of {len(selected)} cases", end="\r", file=sys.stderr)
    return results


def _test(pool: Executor, settings: Settings, selected: list[Case]) -> dict[Case, Result]:
    """Runs the cases, and repeats those that fail, so that a busy machine causes no errors."""
    results = _run(pool, settings, selected, BATCH_SIZE)

    def failed() -> list[Case]:
        return [case for case in selected if verdicts.judge(case, results).outcome.is_error]

    if len(failed()) > MAX_ALONE:
        results |= _run(pool, settings, failed(), BATCH_SIZE // 2)
    if len(failed()) <= MAX_ALONE:
        results |= _run(pool, settings, failed(), 1)
    return results


def _report(envoy: Path, results: dict[Case, Result], verbose: bool) -> bool:
    """Prints the errors and the counts, and returns whether there is no error."""
    judged = {case: verdicts.judge(case, results) for case in sorted(results, key=str)}
    for case, verdict in judged.items():
        if verdict.outcome.is_error or (verbose and verdict.outcome is not Outcome.PASSED):
            print(
                f"{'error' if verdict.outcome.is_error else 'note'}: {case}: {verdict.outcome.value}: {verdict.detail}"
            )
    layouts = Counter(case.layout.value for case in results if not case.second_order)
    layouts["in a second order"] = sum(case.second_order for case in results)
    layouts["with the lean profile"] = sum(case.profile is Profile.LEAN for case in results)
    outcomes = Counter(verdict.outcome.value for verdict in judged.values())
    totals = {
        "probes": sum(result.probes for result in results.values()),
        "compared with trace": sum(result.traces for result in results.values()),
        "ruled out by the other feature": sum(result.ruled_out for result in results.values()),
    }
    print(f"{envoy}: {len(results)} cases")
    for counts in (layouts, outcomes, totals):
        print("  " + ", ".join(f"{count} {name}" for name, count in counts.items()), flush=True)
    return not any(verdict.outcome.is_error for verdict in judged.values())


def main() -> int:
    """Returns the exit code."""
    arguments, started = _arguments(), time.monotonic()
    if arguments.keep:
        arguments.keep.mkdir(parents=True, exist_ok=True)
    with (
        tempfile.TemporaryDirectory(prefix="pairs-") as folder,
        ProcessPoolExecutor(arguments.jobs) as pool,
    ):
        variables = credentials.generate(Path(folder)) | services.variables()
        fields = coverage.check(variables)
        for error in fields.errors:
            print(f"error: {error}")
        selected, conflicts = _select(arguments)
        invisible = sum(bool(feature.invisible) for feature in features.load().values())
        print(f"{len(features.load())} features, of which {invisible} have no effect that a request can show")
        print(f"{fields.sampled} fields have a sample, {fields.exempt} are exempt")
        print(f"{conflicts} pairs are skipped, because both features set one field", flush=True)
        passed = not fields.errors
        for index, envoy in enumerate(arguments.envoy):
            settings = Settings(
                agent=arguments.agent.resolve(),
                envoy=envoy.resolve(),
                certificates=Path(folder),
                variables=variables,
                seed=arguments.seed,
                trace=index == 0,
                keep=arguments.keep,
                merge_gateways=not arguments.unmerged,
            )
            passed &= _report(envoy, _test(pool, settings, selected), arguments.verbose)
    print(f"{'passed' if passed else 'failed'} in {time.monotonic() - started:.0f} s")
    if not passed:
        print('To repeat one pair: make feature-pairs-all FEATURE_PAIRS="--only A+B --keep DIR" [PROXY_PROFILE=Lean]')
    return 0 if passed else 1
