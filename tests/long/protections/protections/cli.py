"""Runs the variants with each Envoy, with and without filter slots, and reports."""

import argparse
import functools
import re
import tempfile
import time
from concurrent.futures import ProcessPoolExecutor
from pathlib import Path

from gateway_testing.agent import Profile
from protections import credentials, rounds, variants
from protections.rounds import Round


def main() -> int:
    """Returns the exit code."""
    parser = argparse.ArgumentParser(description="Checks that each protection refuses one client, and admits another.")
    parser.add_argument("--agent", type=Path, required=True, help="the gateway-agent binary")
    parser.add_argument("--envoy", type=Path, required=True, action="append", help="an Envoy binary; can be repeated")
    parser.add_argument("--only", default="", metavar="REGEX", help="run the variants whose FILE/NAME has a match")
    parser.add_argument("--jobs", type=int, default=2, help="the number of agents that run at once")
    arguments, started = parser.parse_args(), time.monotonic()
    selected = [variant for variant in variants.load() if re.search(arguments.only, variant.name)]
    if not selected:
        parser.error(f"no variant matches {arguments.only}; see {variants.FOLDER}")

    passed = True
    with (
        tempfile.TemporaryDirectory(prefix="protections-") as folder,
        ProcessPoolExecutor(arguments.jobs) as pool,
    ):
        variables = credentials.generate(Path(folder))
        all_rounds = []
        for index, envoy in enumerate(arguments.envoy):
            for slots in (True, False):
                # Each Envoy and each layout runs once with each profile.
                profile = Profile.COMPATIBLE if slots == (index == 0) else Profile.LEAN
                agent = arguments.agent.resolve()
                all_rounds.append(Round(agent, envoy.resolve(), slots, profile, Path(folder), variables))
        results = pool.map(functools.partial(rounds.run, selected=selected), all_rounds)
        for settings, (sent, errors) in zip(all_rounds, results, strict=True):
            print(f"{settings}: {sent} clients, {len(errors)} errors")
            for error in errors:
                print(f"  error: {error}", flush=True)
            passed &= not errors
    print(f"{len(selected)} variants {'passed' if passed else 'failed'} in {time.monotonic() - started:.0f} s")
    return 0 if passed else 1
