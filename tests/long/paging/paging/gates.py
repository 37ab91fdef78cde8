"""Applies each change behind `wait --observe`, and reverts the harmful ones."""

import asyncio
import time

from paging import objects
from paging.plan import Change
from paging.run import Run, Target

OBSERVE_SECONDS = 100
# A standalone agent has to read the file before `wait` can know about the change.
READ_SECONDS = 3
FIRST_START = 0.15


async def _gate_is_right(run: Run, change: Change, start: float) -> bool:
    name = change.route.name
    await run.sleep_until(start)
    if change.is_harmful:
        run.records[name].harmed_at = time.time()
    objects.write(run.folder, name, [objects.changed_route(change)])
    await asyncio.sleep(READ_SECONDS)
    output = await run.plugin("wait", f"httproute/{name}", f"--observe={OBSERVE_SECONDS}s")
    is_right = output.code == (1 if change.is_harmful else 0)
    result = f"exit code {output.code} for {change.edit.value}, and the Service {change.behavior.value}"
    if is_right:
        run.log(f"gate of {name}: {result}")
    else:
        await run.miss(f"gate-{name}", f"{result}\n{output.stdout}{output.stderr}", name)
    if change.is_harmful:
        objects.write(run.folder, name, [objects.http_route(change.route)])
        await asyncio.sleep(READ_SECONDS)
        run.records[name].repaired_at = time.time()
    return is_right


async def check(run: Run) -> list[Target]:
    changes = run.plan.changes
    last_start = 0.9 - OBSERVE_SECONDS / run.seconds
    step = (last_start - FIRST_START) / len(changes)
    results = await asyncio.gather(
        *(_gate_is_right(run, change, FIRST_START + n * step) for n, change in enumerate(changes))
    )
    harmless = [is_right for change, is_right in zip(changes, results, strict=True) if not change.is_harmful]
    harmful = [is_right for change, is_right in zip(changes, results, strict=True) if change.is_harmful]
    return [
        Target("harmless changes that passed", f"{sum(harmless)} of {len(harmless)}", harmless.count(False) <= 1),
        Target("harmful changes that were stopped", f"{sum(harmful)} of {len(harmful)}", all(harmful)),
    ]
