"""Prints a Markdown table of several runs: the median and the range of every figure, with one column for each label."""

import argparse
import json
import statistics
import sys
from collections.abc import Iterator
from pathlib import Path

from .report import Result

# The figures of which more is better.
RATES = ("requests.per_s", "in_use.per_s", "endpoints.changes_per_s", "client_requests")


def figures(result: Result, prefix: str = "") -> Iterator[tuple[str, float]]:
    for name, value in result.items():
        if isinstance(value, dict):
            yield from figures(value, f"{prefix}{name}.")
        elif isinstance(value, int | float):
            yield prefix + name, float(value)


def cell(values: list[float], runs: int) -> str:
    if not values:
        return "not measured"
    spread = f" ({min(values):,.10g} to {max(values):,.10g})" if min(values) != max(values) else ""
    missing = f", in {len(values)} of {runs} runs" if len(values) < runs else ""
    return f"{statistics.median(values):,.10g}{spread}{missing}"


def ratio(name: str, baseline: list[float], values: list[float]) -> str:
    """How many times better the median of `values` is. Empty if a median is unknown or 0."""
    if not baseline or not values:
        return ""
    theirs, ours = statistics.median(baseline), statistics.median(values)
    if not theirs or not ours:
        return ""
    return f"{ours / theirs if name in RATES else theirs / ours:.2f}"


def table(results: list[Result], baseline: str | None) -> str:
    labels = [result["label"] for result in results]
    columns = list(dict.fromkeys(labels))
    rows: dict[str, dict[str, list[float]]] = {}
    for result in results:
        for name, value in figures(result):
            rows.setdefault(name, {label: [] for label in columns})[result["label"]].append(value)
    compared = [label for label in columns if label != baseline] if baseline else []
    heading = [f"{label}, {labels.count(label)} runs" for label in columns] + [f"ratio, {label}" for label in compared]
    lines = [["", *heading], ["---", *["---:"] * len(heading)]]
    for name, row in rows.items():
        ratios = [ratio(name, row[baseline], row[label]) for label in compared] if baseline else []
        lines.append([f"`{name}`", *(cell(row[label], labels.count(label)) for label in columns), *ratios])
    return "\n".join(f"| {' | '.join(line)} |" for line in lines)


def main() -> None:
    parser = argparse.ArgumentParser(prog="bench-table", description=__doc__)
    parser.add_argument("files", type=Path, nargs="+", metavar="FILE", help="the --output of a run of `bench`")
    parser.add_argument("--baseline", metavar="LABEL", help="add the ratios to this label; above 1 is better")
    arguments = parser.parse_args()
    try:
        results = [json.loads(path.read_text())[-1] for path in arguments.files]
        sizes = {result["routes"] for result in results}
        labels = {result["label"] for result in results}
        shapes = {(result.get("proxies", 1), result.get("own_services", False)) for result in results}
    except (OSError, ValueError, LookupError, TypeError) as error:
        sys.exit(f"error: a file is not the --output of `bench`: {error!r}")
    if len(sizes) > 1:
        sys.exit(f"error: the runs have different numbers of routes: {sorted(sizes)}")
    if len(shapes) > 1:
        sys.exit("error: the runs differ in --proxies or --own-services")
    if arguments.baseline and arguments.baseline not in labels:
        sys.exit(f"error: no run has the label {arguments.baseline!r}: use one of {sorted(labels)}")
    print(table(results, arguments.baseline))
