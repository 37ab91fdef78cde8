"""Measures the CPU time of each shape at a size and at ten times that, and fails if it grows too fast."""

import argparse
import asyncio
import sys
import tempfile
from pathlib import Path

from file_forms import FORMS, LONG_TEXTS, SHAPES_IN_EACH_FORM
from gateway_testing.agent import LoadError
from gateway_testing.machine import raise_file_limit
from gateway_testing.shapes.catalog import FAMILIES, SHAPES
from gateway_testing.shapes.growth import is_constant
from gateway_testing.shapes.model import Shape
from shape_costs import Binaries, Costs, ShapeError, agent_costs, form_costs, plugin_costs

GROWTH = 15
# One change also copies and sends lists that grow, such as a route configuration.
GROWTH_OF_ONE_CHANGE = 3
NOISE_SECONDS = 0.01
# A scan of text is so fast that it shows only with this many times the items.
FORM_SCALE = 5
ALL_SHAPES = SHAPES | {LONG_TEXTS.name: LONG_TEXTS}


def measure(arguments: argparse.Namespace, shape: Shape, form: str | None, size: int) -> Costs:
    binaries = Binaries(arguments.binaries.resolve(), arguments.envoy.resolve())
    with tempfile.TemporaryDirectory() as folder:
        if form:
            costs = form_costs(binaries, shape, FORM_SCALE * size, FORMS[form], Path(folder))
            return {f"{command}, {form}": seconds for command, seconds in costs.items()}
        costs = plugin_costs(binaries, shape, size, Path(folder))
        if not arguments.plugin_only:
            costs |= asyncio.run(agent_costs(binaries, shape, size, Path(folder)))
    return costs


def check(arguments: argparse.Namespace, shape: Shape, form: str | None) -> list[str]:
    """Prints the rows of the shape, or of one form of its files, and returns those that grow too fast."""
    small = measure(arguments, shape, form, arguments.size)
    large = measure(arguments, shape, form, 10 * arguments.size)
    constant = {change.name for change in shape.changes(arguments.size) if is_constant(shape, change)}
    failures = []
    for name, seconds in large.items():
        limit = GROWTH_OF_ONE_CHANGE if name in constant else GROWTH
        row = f"{shape.name:30}{name:38}{small[name] * 1e3:9.1f}{seconds * 1e3:10.1f}{seconds / small[name]:8.1f}"
        if seconds > limit * small[name] + NOISE_SECONDS:
            row += f"  above {limit}"
            failures.append(row)
        print(row, flush=True)
    return failures


def select(names: list[str], only_form: str | None) -> list[tuple[Shape, str | None]]:
    """The shapes to measure, each with the form of its files if it is not the usual one."""
    selected: list[tuple[Shape, str | None]] = []
    forms = [only_form] if only_form else list(FORMS)
    for name in names:
        if name == "forms":
            selected += [(shape, form) for shape in SHAPES_IN_EACH_FORM for form in forms]
        else:
            selected += [(shape, only_form) for shape in FAMILIES.get(name) or [ALL_SHAPES[name]]]
    return selected


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--binaries", type=Path, required=True, help="the directory of the agent and the plugin")
    parser.add_argument("--envoy", type=Path, required=True)
    groups = [*FAMILIES, "forms"]
    parser.add_argument(
        "--only", nargs="+", choices=[*ALL_SHAPES, *groups], metavar="NAME", help="shapes, families or `forms`"
    )
    parser.add_argument("--form", choices=FORMS, help="measure only the plugin, with files of this form")
    parser.add_argument("--size", type=int, default=200, help="the smaller number of items [default: 200]")
    parser.add_argument("--plugin-only", action="store_true", help="start no agent")
    arguments = parser.parse_args()
    if arguments.size < 5:
        parser.error("--size must be at least 5")
    raise_file_limit()

    print(f"{'CPU time in ms':68}{arguments.size:9}{10 * arguments.size:10}{'growth':>8}")
    failures = []
    for shape, form in select(arguments.only or groups, arguments.form):
        try:
            failures += check(arguments, shape, form)
        except (ShapeError, LoadError) as error:
            failures.append(f"{shape.name}, {form}: {error}" if form else f"{shape.name}: {error}")
            print(failures[-1], flush=True)
    if failures:
        sys.exit("\n".join(["error: these failed:", *failures]))


if __name__ == "__main__":
    main()
