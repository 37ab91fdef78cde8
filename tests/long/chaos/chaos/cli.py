"""The command line, and one run from setup to the verdict."""

import argparse
import asyncio
import logging
import time
from collections.abc import Coroutine
from pathlib import Path

from . import controls, faults, manifests, report, statuses, traffic, usage
from .changes import Changes
from .running import Aborted, attempt, until
from .scene import Scene, Settings
from .schedule import FIRST_ROUND_SECONDS, Schedule

FAULTS = {faults.name_of(fault): fault for fault in faults.ALL}


def arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="make chaos", description="Injects faults under counted traffic.")
    parser.add_argument("--seed", type=int, default=1, help="selects the order and the durations of the faults")
    parser.add_argument(
        "--minutes", type=float, default=2, help="each fault runs at least once, even if that is longer"
    )
    parser.add_argument("--routes", type=int, default=1000, help="the number of routes that never change")
    parser.add_argument("--only", nargs="+", choices=FAULTS, default=list(FAULTS), metavar="FAULT")
    parser.add_argument("--controls", action="store_true", help="show that each of the five checks can fail")
    parser.add_argument("--binaries", type=Path, required=True, help="the directory of the agent and the plugin")
    parser.add_argument("--state", type=Path, required=True, help="the directory of the local cluster")
    parser.add_argument("--image", required=True, help="the agent's image")
    parser.add_argument("--crds", type=Path, required=True, help="a file with the Gateway API CRDs")
    return parser.parse_args()


async def alongside(main: Coroutine[None, None, None], background: list[Coroutine[None, None, None]]) -> None:
    """Runs `main`. An error in a background task ends it, so that no check stops unnoticed."""
    tasks = [asyncio.create_task(each) for each in (main, *background)]
    try:
        done, _ = await asyncio.wait(tasks, return_when=asyncio.FIRST_COMPLETED)
        for task in done:
            task.result()
    finally:
        while running := [task for task in tasks if task.cancel()]:
            await asyncio.wait(running, timeout=10)


async def exercise(scene: Scene, args: argparse.Namespace, series: dict[int, usage.Series]) -> None:
    async def listed() -> bool:
        return statuses.GATEWAY in scene.statuses.objects and max(scene.statuses.route_counts()) > args.routes

    await until("the list of routes", listed)
    seconds, last = await scene.statuses.catch_up([], 300)
    if seconds > 300:
        raise Aborted(f"{len(last)} objects did not get their first status, such as {last[0]}")
    scene.record.log(f"set up in {time.monotonic() - scene.record.started:.0f} s; seed {args.seed}")
    changes = Changes(scene)
    schedule = Schedule(scene, changes)

    async def run_controls() -> None:
        for control in controls.ALL:
            await schedule.run_one(control, FIRST_ROUND_SECONDS, True)

    work = run_controls() if args.controls else schedule.run([FAULTS[name] for name in args.only], args.minutes)
    await alongside(work, [*traffic.clients(scene), changes.repeat(), usage.sample(scene.api, series)])


def verdict(scene: Scene, args: argparse.Namespace, series: dict[int, usage.Series]) -> list[str]:
    """Prints the tables, and returns the reasons for which the run fails."""
    episodes = scene.record.episodes
    if args.controls:
        expected = {faults.name_of(control): check for control, check in controls.ALL.items()}
        print(f"\n{report.faults_table(list(expected), episodes)}\n")
        detected = {each.fault for each in episodes if each.fault in expected and each.violations[expected[each.fault]]}
        return [f"{name} was not detected" for name in expected if name not in detected]
    print(f"\n{report.faults_table(args.only, episodes)}\n\n{report.usage_table(series.values())}\n")
    return [
        *(f"{each.fault}: {check.value} ({count})" for each in episodes for check, count in each.violations.items()),
        *(f"an {each.program} process kept growing" for each in series.values() if each.flat is False),
    ]


async def run(args: argparse.Namespace) -> int:
    scene = Scene(Settings(args.binaries, args.state, args.image, args.crds, args.seed, args.routes))
    series: dict[int, usage.Series] = {}
    problems = scene.record.problems
    try:
        try:
            await scene.set_up()
            await alongside(exercise(scene, args, series), [scene.statuses.follow(kind) for kind in statuses.KINDS])
        except Aborted as error:
            problems.append(str(error))
        problems += verdict(scene, args, series)
        if problems:
            selector = ["-n", manifests.SYSTEM, "-l", "control-plane=envoy-gateway"]
            print((await attempt("kubectl", "logs", *selector, "--prefix", "--tail=20"))[1])
    finally:
        await scene.tear_down()
    for problem in problems:
        print(f"error: {problem}")
    print(f"chaos with seed {args.seed} {'failed' if problems else 'passed'}")
    return 1 if problems else 0


def main() -> int:
    logging.getLogger("asyncio").setLevel(logging.ERROR)  # it warns of each write to a connection that a fault closed
    return asyncio.run(run(arguments()))
