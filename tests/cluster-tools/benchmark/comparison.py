"""Prints a Markdown table of several runs: the median and the range of every figure, with one column for each label."""

import argparse
import json
import statistics
import sys
from collections.abc import Iterator
from pathlib import Path

from .report import Result


def figures(result: Result, prefix: str = "") -> Iterator[tuple[str, float]]:
    for name, value in result.items():
        if isinstance(value, dict):
            yield from figures(value, f"{prefix}{name}.")
        elif isinstance(value, int | float):
            yield prefix + name, float(value)


def cell(values: list[float]) -> str:
    if not values:
        return "not measured"
    spread = f" ({min(values):,g} to {max(values):,g})" if min(values) != max(values) else ""
    return f"{statistics.median(values):,g}{spread}"


def table(results: list[Result]) -> str:
    labels = [result["label"] for result in results]
    columns = list(dict.fromkeys(labels))
    rows: dict[str, dict[str, list[float]]] = {}
    for result in results:
        for name, value in figures(result):
            rows.setdefault(name, {label: [] for label in columns})[result["label"]].append(value)
    lines = [["", *(f"{label}, {labels.count(label)} runs" for label in columns)], ["---", *["---:"] * len(columns)]]
    lines += [[f"`{name}`", *map(cell, row.values())] for name, row in rows.items()]
    return "\n".join(f"| {' | '.join(line)} |" for line in lines)


def main() -> None:
    parser = argparse.ArgumentParser(prog="bench-table", description=__doc__)
    parser.add_argument("files", type=Path, nargs="+", metavar="FILE", help="the --output of a run of `bench`")
    try:
        results = [json.loads(path.read_text())[-1] for path in parser.parse_args().files]
        sizes = {result["routes"] for result in results}
    except (OSError, ValueError, LookupError, TypeError) as error:
        sys.exit(f"error: a file is not the --output of `bench`: {error!r}")
    if len(sizes) > 1:
        sys.exit(f"error: the runs have different numbers of routes: {sorted(sizes)}")
    print(table(results))
