"""Runs the benchmark at each size and prints the results."""

import json
import shutil
import sys

from . import api_server
from .arguments import Arguments, parse
from .backends import ECHO_PODS, create_services, start_echo_server
from .changes import measure_changes
from .fleet import Fleet, find_fleet
from .load import create_namespace, measure_load, serve_first_route
from .objects import bench_route, gateway_objects, kubectl, names
from .report import Result, result, table
from .scenarios import SCENARIOS
from .scenarios.setup import Setup, milliseconds_until
from .usage import pids, rss
from .waiting import settled


def control_plane(name: str) -> list[int]:
    processes = pids(name)
    if not processes:
        sys.exit(f"error: no process named {name} runs on this machine: set --process to the control plane's binary")
    return processes


def save(arguments: Arguments, results: list[Result]) -> None:
    """Called after each step, so that a later failure does not lose these results."""
    if arguments.output:
        arguments.output.write_text(json.dumps(results, indent=1) + "\n")


def add_services(numbers: range) -> None:
    with api_server.connect() as api:
        create_services(api, numbers)


def start_gateway(arguments: Arguments) -> Fleet:
    kubectl("get", "gatewayclass", arguments.gateway_class)
    create_namespace(arguments.reuse_backends, arguments.only_scenarios)
    start_echo_server(ECHO_PODS if arguments.own_services else 1)
    if arguments.own_services:
        add_services(range(1))
    gateway = gateway_objects(arguments.gateway_class, arguments.proxies, arguments.envoy_image)
    return serve_first_route([*gateway, bench_route(0, arguments.own_services)], arguments.proxies or 1)


def add_missing_routes(arguments: Arguments, fleet: Fleet) -> Result:
    """Grows the Gateway to the last size, without measuring that."""
    size, own_services = arguments.sizes[-1], arguments.own_services
    existing = names("httproutes")
    if len(existing) > size:
        sys.exit(f"error: namespace bench already has {len(existing):,} routes: raise --routes")
    with api_server.connect() as api:
        if own_services:
            create_services(api, range(size))
        api.create("bench", [bench_route(i, own_services) for i in range(size) if f"r{i}" not in existing])
    milliseconds_until(lambda: fleet.serves(size - 1), "the last route is served", 0.5)
    settled(control_plane(arguments.process), size - 1)
    return {"label": arguments.label, "routes": size, "proxies": len(fleet.proxies), "own_services": own_services}


def run_scenarios(arguments: Arguments, fleet: Fleet, results: list[Result]) -> None:
    """Adds the figures of each scenario to the last result."""
    with api_server.connect() as api:
        for name in arguments.scenarios:
            setup = Setup(
                api,
                arguments.gateway_class,
                arguments.process,
                fleet,
                arguments.sizes[-1],
                arguments.traffic_seconds,
                arguments.plugin,
                arguments.tenants,
                arguments.tenant_routes,
            )
            print(f"scenario {name}", file=sys.stderr)
            results[-1][name] = SCENARIOS[name](setup)
            print(json.dumps({name: results[-1][name]}), flush=True)
            save(arguments, results)
            if name == "proxy_rollout":
                fleet = find_fleet(fleet.address)


def main() -> None:
    arguments = parse()
    if not shutil.which("kubectl"):
        sys.exit("error: kubectl is not on PATH")
    control_plane(arguments.process)  # Fails before any object is created.
    fleet = start_gateway(arguments)
    if arguments.only_scenarios:
        run_scenarios(arguments, fleet, [add_missing_routes(arguments, fleet)])
        return
    processes = control_plane(arguments.process)
    idle_rss = rss(processes)
    loads, results = [], []
    existing = 1
    for size in arguments.sizes:
        numbers = range(existing, size)
        if arguments.own_services:
            add_services(numbers)
            settled(processes)
        print(f"creating routes: {existing:,} to {size:,}", file=sys.stderr)
        loads.append(measure_load(fleet, processes, numbers, arguments.parallel, arguments.own_services))
        existing = size
        print(f"changing {arguments.changes:,} of {size:,} routes", file=sys.stderr)
        changes = measure_changes(fleet, processes, size, arguments.changes)
        proxies = len(fleet.proxies)
        results.append(result(arguments.label, size, proxies, arguments.own_services, idle_rss, loads, changes))
        print(json.dumps(results[-1], indent=1 if len(arguments.sizes) == 1 else None), flush=True)
        save(arguments, results)
    print(table(results), file=sys.stderr)
    if arguments.scenarios:
        run_scenarios(arguments, fleet, results)
