"""Measures both layouts, and prints the table."""

import argparse
import asyncio
import shutil
import sys
import tempfile
from pathlib import Path

from pairs.agent import LoadError
from slot_cost import callgrind
from slot_cost.measurement import Cost, MeasurementError, measure
from slot_cost.scenarios import SCENARIOS

LAYOUT_SECONDS = 600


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


def _costs(arguments: argparse.Namespace, with_slots: bool) -> list[Cost]:
    with tempfile.TemporaryDirectory(prefix="slots-") as folder:
        work = measure(arguments.agent.resolve(), arguments.envoy.resolve(), Path(folder), with_slots)
        return asyncio.run(asyncio.wait_for(work, LAYOUT_SECONDS))


def _print_table(disabled: list[Cost], enabled: list[Cost]) -> None:
    print("| Instructions for one request | Slots | Without slots | With slots | Difference | Change |")
    print("|---|--:|--:|--:|--:|--:|")
    for scenario, old, new in zip(SCENARIOS, disabled, enabled, strict=True):
        more = new.instructions - old.instructions
        counts = f"{old.instructions:,.0f} | {new.instructions:,.0f} | {more:+,.0f}"
        print(f"| {scenario.title} | {new.slots} | {counts} | {100 * more / old.instructions:+.2f} % |")


def _check_layouts(disabled: list[Cost], enabled: list[Cost]) -> None:
    if any(cost.slots for cost in disabled) or not all(cost.slots for cost in enabled):
        raise MeasurementError("FilterSlots did not change the layout of every listener")


def main() -> int:
    """Returns the exit code."""
    arguments = _arguments()
    try:
        disabled, enabled = _costs(arguments, with_slots=False), _costs(arguments, with_slots=True)
        _print_table(disabled, enabled)
        _check_layouts(disabled, enabled)
    except (LoadError, MeasurementError) as error:
        print(f"error: {error}", file=sys.stderr)
        return 1
    return 0
