"""Runs the plugin on the golden cases. Fails on a difference that known.yaml lacks, or if it excuses too much."""

import argparse
import os
import re
import sys
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from functools import partial
from pathlib import Path

from .cases import Case, Output, compare, find_cases, run
from .documents import GoldenError, load
from .known import CASE_SETS, KNOWN, Excuse, Verdict, judge, read_excuses, unused
from .layers import LAYERS

EMPTY_OUTPUT = Output(exit_code=0, stdout="{}", stderr="")


@dataclass(frozen=True)
class Result:
    case: Case
    verdict: Verdict
    # Whether known.yaml would let a program pass that only prints `{}`.
    excuses_empty_output: bool


def regular_expression(text: str) -> re.Pattern[str]:
    try:
        return re.compile(text)
    except re.error as error:
        raise argparse.ArgumentTypeError(str(error)) from error


def parse_arguments(words: list[str] | None) -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("folders", nargs="+", type=Path, metavar="DIR", help="a folder of cases")
    parser.add_argument("--bin", type=Path, default=Path("target/debug/kubectl-gateway"), help="the plugin")
    parser.add_argument("--known", type=Path, default=KNOWN, metavar="FILE", help="the intended differences")
    parser.add_argument(
        "--only", type=regular_expression, metavar="REGEX", help="run the cases whose LAYER/NAME has it"
    )
    parser.add_argument("--set", choices=CASE_SETS, help="the folders hold this whole set: fail on unused patterns")
    parser.add_argument("--diff", type=int, default=5, metavar="N", help="differences to print for a case (5)")
    parser.add_argument("--width", type=int, default=400, metavar="N", help="characters to print of a difference (400)")
    return parser.parse_args(words)


def score(plugin: Path, excuses: list[Excuse], case: Case) -> Result:
    want = load(case.folder / "want.yaml") or {}
    verdict = judge(excuses, case.name, compare(case.layer, want, run(plugin, case)))
    of_empty_output = judge(excuses, case.name, compare(case.layer, want, EMPTY_OUTPUT))
    # A case that wants no resources agrees with `{}` without any excuse.
    return Result(case, verdict, bool(of_empty_output.used) and not of_empty_output.unexcused)


def score_all(plugin: Path, excuses: list[Excuse], cases: list[Case]) -> list[Result]:
    with ThreadPoolExecutor(max_workers=os.cpu_count()) as pool:
        return list(pool.map(partial(score, plugin, excuses), cases))


def print_differences(results: list[Result], count: int, width: int) -> None:
    for result in results:
        lines = result.verdict.unexcused
        if lines:
            print(f"{result.case.name}: {len(lines)} differences")
        for line in lines[:count]:
            print("   ", line if len(line) <= width else line[:width] + "...")


def print_totals(folder: Path, results: list[Result]) -> None:
    for layer in LAYERS:
        verdicts = [result.verdict for result in results if result.case.layer == layer]
        agreeing = [verdict for verdict in verdicts if not verdict.unexcused]
        exact = [verdict for verdict in agreeing if not verdict.used]
        if verdicts:
            print(f"{folder / layer}: {len(agreeing)} of {len(verdicts)} cases agree, {len(exact)} of them exactly")


def print_reasons(results: list[Result]) -> None:
    counts: Counter[str] = Counter()
    for result in results:
        counts.update({excuse.why for excuse in result.verdict.used})
    for why, count in sorted(counts.items()):
        print(f"known, {count:4} cases: {why}")


def errors_of(results: list[Result], excuses: list[Excuse], case_set: str | None) -> list[str]:
    errors = []
    differing = [result for result in results if result.verdict.unexcused]
    if differing:
        errors.append(f"{len(differing)} of {len(results)} cases have differences that known.yaml does not list")
    used: set[Excuse] = set()
    for result in results:
        used |= result.verdict.used
        if result.excuses_empty_output:
            errors.append(f"known.yaml excuses the output {{}}; narrow its entries for {result.case.name}")
    if case_set:
        for excuse in unused(excuses, used, case_set):
            errors.append(f"a pattern of `{excuse.why}` excuses nothing in `{case_set}`: {excuse.difference.pattern}")
    return errors


def check(arguments: argparse.Namespace) -> list[str]:
    """Prints the report, and returns the reasons to fail."""
    excuses = read_excuses(arguments.known)
    selected = {}
    for folder in arguments.folders:
        selected[folder] = [
            case for case in find_cases(folder) if not arguments.only or arguments.only.search(case.name)
        ]
    if not any(selected.values()):
        raise GoldenError("no case matches --only")
    by_folder = {folder: score_all(arguments.bin.resolve(), excuses, cases) for folder, cases in selected.items()}
    results = [result for of_folder in by_folder.values() for result in of_folder]
    print_reasons(results)
    print_differences(results, arguments.diff, arguments.width)
    for folder, of_folder in by_folder.items():
        print_totals(folder, of_folder)
    case_set = None if arguments.only else arguments.set
    if not case_set:
        print("not checked: unused patterns of known.yaml, which takes a whole set of cases")
    return errors_of(results, excuses, case_set)


def main(words: list[str] | None = None) -> int:
    try:
        errors = check(parse_arguments(words))
    except GoldenError as error:
        errors = [str(error)]
    sys.stdout.flush()
    for message in errors:
        print(f"error: {message}", file=sys.stderr)
    return 1 if errors else 0
