"""The command line of the benchmark."""

import argparse
import os
from dataclasses import dataclass
from pathlib import Path

from .scenarios import SCENARIOS

DESCRIPTION = """\
Measure a Gateway API control plane that runs on this machine, through Envoy. Run it inside `cluster exec`.

Creates namespace `bench` with one Gateway and one echo Service. For each size, it adds HTTPRoutes until the Gateway
has that many, and then changes single routes while a client sends requests to another route. It prints one JSON
object for each size on stdout, and a table with growth factors on stderr. tests/support/cluster-tools/README.md
lists the fields.
"""

EPILOG = """\
The benchmark does not delete its objects. To clean up, stop the local cluster with `hack/cluster.sh down`, or run
`kubectl delete namespace bench`, which takes minutes with many routes. Restart the control plane before another run.
"""


@dataclass(frozen=True)
class Arguments:
    gateway_class: str
    process: str
    sizes: list[int]
    changes: int
    parallel: int
    label: str
    output: Path | None
    scenarios: list[str]
    own_services: bool
    reuse_backends: bool
    proxies: int | None
    envoy_image: str | None
    only_scenarios: bool
    traffic_seconds: int
    plugin: Path | None
    tenants: int
    tenant_routes: int


def positive(text: str) -> int:
    if not text.strip().isdecimal() or int(text) < 1:
        raise argparse.ArgumentTypeError(f"{text!r} is not a positive integer")
    return int(text)


def sizes(text: str) -> list[int]:
    numbers = [positive(part) for part in text.split(",")]
    if numbers != sorted(set(numbers)):
        raise argparse.ArgumentTypeError(f"{text!r} is not in ascending order: use a list such as 1000,5000,20000")
    if numbers[0] < 2:
        raise argparse.ArgumentTypeError(f"{numbers[0]} is too small: use 2 or more routes")
    return numbers


def scenarios(text: str) -> list[str]:
    names = list(SCENARIOS) if text == "all" else text.split(",")
    if unknown := [name for name in names if name not in SCENARIOS]:
        raise argparse.ArgumentTypeError(f"{unknown[0]!r} is not a scenario: use all, or {', '.join(SCENARIOS)}")
    return [name for name in SCENARIOS if name in names]


def writable(text: str) -> Path:
    path = Path(text)
    if path.is_dir() or not path.parent.is_dir() or not os.access(path if path.exists() else path.parent, os.W_OK):
        raise argparse.ArgumentTypeError(f"cannot write {text!r}: name a file in an existing, writable directory")
    return path


def executable(text: str) -> Path:
    if not os.path.isfile(text) or not os.access(text, os.X_OK):
        raise argparse.ArgumentTypeError(f"{text!r} is not an executable file")
    return Path(text).resolve()


def parse() -> Arguments:
    parser = argparse.ArgumentParser(
        prog="bench", description=DESCRIPTION, epilog=EPILOG, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    add = parser.add_argument
    add("--class", dest="cls", required=True, metavar="GATEWAYCLASS", help="the GatewayClass of the Gateway")
    add("--process", required=True, metavar="NAME", help="the name of the control plane's binary")
    add("--routes", type=sizes, default=[1000], metavar="N[,N...]", help="sizes, in ascending order [default: 1000]")
    add("--changes", type=positive, default=30, metavar="M", help="route changes at each size [default: 30]")
    add("--parallel", type=positive, default=1, metavar="N", help="concurrent `kubectl create` processes [default: 1]")
    add("--label", default="", metavar="TEXT", help="the label of the results [default: the process name]")
    add("--output", type=writable, metavar="FILE", help="also write the results to FILE as a JSON list")
    add(
        "--scenarios",
        type=scenarios,
        default=[],
        metavar="all|NAME,...",
        help=f"after the last size: {', '.join(SCENARIOS)}",
    )
    add("--own-services", action="store_true", help="give each route its own Service, with two endpoints")
    add("--reuse-backends", action="store_true", help="use the namespace and the Services of an earlier run")
    add("--proxies", type=positive, metavar="N", help="the number of proxies, set with an EnvoyProxy")
    add("--envoy-image", metavar="IMAGE", help="the image of the proxies, set with an EnvoyProxy")
    add("--only-scenarios", action="store_true", help="keep an earlier run's routes, add the rest, and change none")
    add("--traffic-seconds", type=positive, default=180, metavar="N", help="how long `in_use` lasts [default: 180]")
    add("--plugin", type=executable, metavar="FILE", help="the kubectl-gateway whose `status -A` scenarios time")
    add("--tenants", type=positive, default=250, metavar="N", help="for the scenario `tenants` [default: 250]")
    add("--tenant-routes", type=positive, default=1, metavar="N", help="the routes of each tenant [default: 1]")
    a = parser.parse_args()
    return Arguments(
        gateway_class=a.cls,
        process=a.process,
        sizes=a.routes,
        changes=a.changes,
        parallel=a.parallel,
        label=a.label or a.process,
        output=a.output,
        scenarios=a.scenarios,
        own_services=a.own_services,
        reuse_backends=a.reuse_backends,
        proxies=a.proxies,
        envoy_image=a.envoy_image,
        only_scenarios=a.only_scenarios,
        traffic_seconds=a.traffic_seconds,
        plugin=a.plugin,
        tenants=a.tenants,
        tenant_routes=a.tenant_routes,
    )
