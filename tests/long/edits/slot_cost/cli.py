"""Measures both layouts, and prints the table."""

import argparse
import asyncio
import shutil
import sys
from pathlib import Path

from gateway_testing.agent import LoadError
from slot_cost import callgrind
from slot_cost.measurement import Cost, MeasurementError, measure
from slot_cost.scenarios import SCENARIOS

TIMEOUT_SECONDS = 900


def _arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(
        prog="make bench-slots", description="Counts Envoy's instructions for a request, without and with filter slots."
    )
    parser.add_argument("--agent", type=Path, required=True, help="the gateway-agent binary")
    parser.add_argument("--envoy", type=Path, required=True, help="the Envoy binary")
    arguments = parser.parse_args()
    if not arguments.agent.is_file():
        parser.error(f"{arguments.agent} does not exist")
    for tool in callgrind.TOOLS:
        if not shutil.which(tool):
            parser.error(f"{tool} is not on PATH: install Valgrind")
    return arguments


def _print_table(rows: list[list[Cost]]) -> None:
    print("| Instructions for one request | Slots | Without slots | With slots | Difference | Change |")
    print("|---|--:|--:|--:|--:|--:|")
    for scenario, (old, new) in zip(SCENARIOS, rows, strict=True):
        more = new.instructions - old.instructions
        counts = f"{old.instructions:,.0f} | {new.instructions:,.0f} | {more:+,.0f}"
        print(f"| {scenario.title} | {new.slots} | {counts} | {100 * more / old.instructions:+.2f} % |")


def _check_layouts(rows: list[list[Cost]]) -> None:
    if any(old.slots or not new.slots for old, new in rows):
        raise MeasurementError("FilterSlots did not change the layout of every listener")


def main() -> int:
    """Returns the exit code."""
    arguments = _arguments()
    try:
        work = measure(arguments.agent.resolve(), arguments.envoy.resolve())
        rows = asyncio.run(asyncio.wait_for(work, TIMEOUT_SECONDS))
        _print_table(rows)
        _check_layouts(rows)
    except (LoadError, MeasurementError) as error:
        print(f"error: {error}", file=sys.stderr)
        return 1
    return 0
