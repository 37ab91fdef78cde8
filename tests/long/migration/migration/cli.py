"""Migrates a real Envoy Gateway to the agent and back. Run it with `make test-migration`."""

import argparse
import sys
import tempfile
import time
from pathlib import Path

from gateway_testing.traffic import Tally

from .clients import RESPONSE_SECONDS, Failure, FailureKind, count_failures, start_clients
from .commands import CONTROL_PLANE, CheckError, attempt
from .images import LocalImages
from .steps import Migration

# The rate limit pod closes its port as soon as it is deleted, and the limit fails open until Kubernetes has removed the
# pod from its Service. This is one second of the limited client's requests.
MAX_OVER_THE_LIMIT = 10


def _problems(tally: Tally[Failure], migration: Migration) -> list[str]:
    def clock(seconds: float) -> str:
        return time.strftime("%H:%M:%S", time.gmtime(seconds))

    failed = [
        f"{len(times)} requests from {clock(times[0])} to {clock(times[-1])} UTC: {failure.description}"
        for failure, times in tally.failures.items()
        if failure.kind is not FailureKind.OVER_THE_LIMIT or len(times) > MAX_OVER_THE_LIMIT
    ]
    return failed + [f"{client.name}: sent no request" for client in migration.clients if not tally.sent[client.name]]


def _run_steps(migration: Migration) -> list[str]:
    """Prints a row for each step, and returns the problems. Lost requests do not stop the test, a failed check does."""
    print(f"Envoy Gateway {migration.version}, image {migration.image}\n")
    print(f"| Step | Seconds | Requests | {' | '.join(kind.value for kind in FailureKind)} |")
    print("|---|--:|--:|" + "--:|" * len(FailureKind))
    traffic = start_clients(migration.clients, migration.address)
    problems: list[str] = []
    for name, step in migration.steps().items():
        started, error = time.monotonic(), None
        try:
            step()
        except CheckError as problem:
            error = f"{name}: {problem}"
        tally = traffic.take_tally(wait_seconds=3 * RESPONSE_SECONDS)
        failure_counts = [count_failures(tally, kind) for kind in FailureKind]
        counts = " | ".join(f"{count:,}" for count in (tally.request_count(), *failure_counts))
        print(f"| {name} | {time.monotonic() - started:.0f} | {counts} |")
        problems += [f"{name}: {problem}" for problem in _problems(tally, migration)]
        if error:
            return [*problems, error]
    return problems


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--chart", required=True, help="Envoy Gateway's chart")
    parser.add_argument("--image", required=True, help="Envoy Gateway's image; for the local cluster, also an archive")
    parser.add_argument("--agent-image", required=True)
    parser.add_argument("--local-state", type=Path, help="the directory of the local cluster, if that is used")
    arguments = parser.parse_args()
    local = LocalImages(arguments.local_state) if arguments.local_state else None
    with tempfile.TemporaryDirectory() as work:
        try:
            problems = _run_steps(Migration(arguments.chart, arguments.image, arguments.agent_image, local, Path(work)))
        except CheckError as problem:
            problems = [f"installing Envoy Gateway: {problem}"]
    if problems:
        print(attempt("kubectl", "get", "pods", "-n", CONTROL_PLANE).stdout, file=sys.stderr)
    for line in problems:
        print(f"error: {line}", file=sys.stderr)
    return 1 if problems else 0
