"""Selects the scenarios, runs them, and reports."""

import argparse
import functools
import re
import sys
import tempfile
import time
from collections import Counter
from concurrent.futures import ProcessPoolExecutor
from pathlib import Path

from comparison import batch, claims, records, tables, verdicts
from comparison.model import PLACEHOLDER, Observation, Request, Scenario
from comparison.verdicts import Outcome, Verdict


def _arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description="Compares the output of convert with the responses of ingress-nginx.")
    add = parser.add_argument
    add("--bin", type=Path, required=True, metavar="DIR", help="the directory with kubectl-gateway and gateway-agent")
    add("--envoy", type=Path, required=True, help="the Envoy binary")
    add("--only", type=re.compile, default="", metavar="REGEX", help="run the scenarios whose name has a match")
    add("--verbose", action="store_true", help="list each differing request, with both responses and the notes")
    add("--keep", type=Path, metavar="DIR", help="keep the input, the output and the logs in a new folder of DIR")
    add("--jobs", type=int, default=4, help="the number of agents that run at once")
    return parser.parse_args()


def _request_line(request: Request) -> str:
    words = [request.method, request.url, f"from {request.peer}"]
    if request.scheme == "https" and request.server_name != request.host:
        words.append(f"server name {request.server_name or 'none'}")
    options = {"certificate": request.certificate, "PROXY": request.proxy, "body": request.body_size}
    words += [f"{name} {value}" for name, value in options.items() if value]
    if request.version != "1.1":
        words.append(f"HTTP/{request.version}")
    return " ".join(words + [f"[{name}: {value}]" for name, value in request.headers])


def _response_line(seen: Observation) -> str:
    shown = ("status", "outcomes", "backend", "path", "got location")
    words = [seen[name] for name in shown if name in seen]
    if "auth" in seen:
        words.append(f"after {seen.get('auth method')} {seen['auth']}{seen.get('auth path')}")
    return " ".join(words)


def _print(scenario: Scenario, verdict: Verdict, verbose: bool) -> None:
    lines = [verdict.remark] if verdict.remark else []
    for mismatch in verdict.mismatches:
        if not verbose and all(mismatch.differences.values()):
            continue
        lines.append(_request_line(mismatch.request))
        lines += [f"  nginx: {_response_line(mismatch.nginx)}", f"  Envoy: {_response_line(mismatch.envoy)}"]
        for difference, note in mismatch.differences.items():
            label = f"noted by {note.subject}" if note else verdicts.outcome_of(difference, note).name
            if verbose or not note:
                lines.append(f"  {label}: {difference.field}: {difference.nginx!r} -> {difference.envoy!r}")
    if verbose:
        lines += [f"note {note}" for note in verdict.notes if note.treatment != "converted"]
    print(f"{verdict.outcome.value}: {scenario.name} ({PLACEHOLDER} is {scenario.namespace})")
    for line in lines:
        print(f"    {line.replace(scenario.namespace, PLACEHOLDER)}")


def _recorded(scenarios: list[Scenario]) -> tuple[dict[str, list[Observation] | None], list[str]]:
    """The responses of each scenario that has a current record, and an error for each other scenario or record."""
    unused = records.read()
    responses = {}
    errors = []
    for scenario in scenarios:
        record = unused.pop(scenario.name, None)
        if record and record.digest == records.digest(scenario):
            responses[scenario.name] = records.decode(scenario, record)
        else:
            errors.append(f"{scenario.name}: it is new or has changed; record the responses of ingress-nginx")
    return responses, errors + [f"{name}: {records.FILE.name} has it, but no table does" for name in unused]


def _run(arguments: argparse.Namespace, batches: list[list[Scenario]]) -> list[batch.Result]:
    with tempfile.TemporaryDirectory(prefix="nginx-") as temporary, ProcessPoolExecutor(arguments.jobs) as pool:
        folder = Path(temporary)
        if arguments.keep:
            arguments.keep.mkdir(parents=True, exist_ok=True)
            folder = Path(tempfile.mkdtemp(prefix="", dir=arguments.keep))
        settings = batch.Settings(arguments.bin.resolve(), arguments.envoy.resolve(), folder.resolve())
        results = []
        for result in pool.map(functools.partial(batch.run, settings), batches):
            results.append(result)
            if sys.stderr.isatty():
                print(f"{len(results)} of {len(batches)} conversions", end="\r", file=sys.stderr)
        return results


def main() -> int:
    """Returns the exit code."""
    arguments = _arguments()
    started = time.monotonic()
    scenarios = tables.load()
    recorded, errors = _recorded(scenarios)
    selected = [found for found in scenarios if found.name in recorded and arguments.only.search(found.name)]
    if not selected:
        errors.append("no scenario is selected")

    batches = batch.group(selected)
    results = _run(arguments, batches)
    result_of = {scenario.name: result for group, result in zip(batches, results, strict=True) for scenario in group}
    counts: Counter[Outcome] = Counter()
    for scenario in selected:
        result = result_of[scenario.name]
        verdict = verdicts.judge(scenario, recorded[scenario.name], result)
        counts[verdict.outcome] += 1
        if verdict.outcome.fails or (arguments.verbose and verdict.outcome is Outcome.NOTED):
            _print(scenario, verdict, arguments.verbose)
            if arguments.keep:
                print(f"    files in {result.folder}")

    answered = [scenario for scenario in scenarios if recorded.get(scenario.name)]
    errors += claims.errors(answered, [result.summary for result in results])
    for error in errors:
        print(f"error: {error}")
    requests = sum(len(scenario.requests) for scenario in selected)
    print(f"{len(selected)} scenarios, {requests} requests, {len(batches)} conversions")
    print(", ".join(f"{outcome.value}: {counts[outcome]}" for outcome in Outcome))
    failed = bool(errors) or any(outcome.fails for outcome in counts)
    print(f"{'failed' if failed else 'passed'} in {time.monotonic() - started:.0f} s")
    return int(failed)
