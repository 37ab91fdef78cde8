"""Runs the benchmark at each size and prints the results."""

import json
import shutil
import sys

from . import api_server
from .arguments import Arguments, parse
from .changes import measure_changes
from .load import measure_load, serve_first_route
from .report import Result, result, table
from .scenarios import SCENARIOS
from .scenarios.setup import Setup
from .usage import pids, rss


def control_plane(name: str) -> list[int]:
    processes = pids(name)
    if not processes:
        sys.exit(f"error: no process named {name} runs on this machine: set --process to the control plane's binary")
    return processes


def save(arguments: Arguments, results: list[Result]) -> None:
    """Called after each step, so that a later failure does not lose these results."""
    if arguments.output:
        arguments.output.write_text(json.dumps(results, indent=1) + "\n")


def run_scenarios(arguments: Arguments, address: str, results: list[Result]) -> None:
    """Adds the figures of each scenario to the last result."""
    with api_server.connect() as api:
        setup = Setup(api, arguments.gateway_class, arguments.process, address, arguments.sizes[-1])
        for name in arguments.scenarios:
            print(f"scenario {name}", file=sys.stderr)
            results[-1][name] = SCENARIOS[name](setup)
            print(json.dumps({name: results[-1][name]}), flush=True)
            save(arguments, results)


def main() -> None:
    arguments = parse()
    if not shutil.which("kubectl"):
        sys.exit("error: kubectl is not on PATH")
    control_plane(arguments.process)  # Fails before any object is created.
    address = serve_first_route(arguments.gateway_class)
    processes = control_plane(arguments.process)
    idle_rss = rss(processes)
    loads, results = [], []
    existing = 1
    for size in arguments.sizes:
        print(f"creating routes: {existing:,} to {size:,}", file=sys.stderr)
        loads.append(measure_load(address, processes, range(existing, size), arguments.parallel))
        existing = size
        print(f"changing {arguments.changes:,} of {size:,} routes", file=sys.stderr)
        changes = measure_changes(address, processes, size, arguments.changes)
        results.append(result(arguments.label, size, idle_rss, loads, changes))
        print(json.dumps(results[-1], indent=1 if len(arguments.sizes) == 1 else None), flush=True)
        save(arguments, results)
    print(table(results), file=sys.stderr)
    if arguments.scenarios:
        run_scenarios(arguments, address, results)
