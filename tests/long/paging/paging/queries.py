"""Checks the output of `status` and `stats`."""

import asyncio
import json
import time

from gateway_testing.data import Json
from paging.run import Run, Target
from paging.truth import clock

PAUSE_SECONDS = 4
# Explaining every false row of a query would delay the next queries.
EXPLAINED_ROWS = 4
FALSE_QUERY_SHARE = 0.02
COUNT_TOLERANCE = 0.02
# Until the agent has the last requests.
FLUSH_SECONDS = 15


def _is_false(run: Run, row: Json, queried_at: float) -> bool:
    if row["state"] not in ("broken", "warning", "unknown"):
        return False
    if row["object"]["kind"] == "HTTPRoute":
        return not run.records[row["object"]["name"]].may_have_problem(queried_at)
    return row["state"] == "unknown" or not any(record.may_have_problem(queried_at) for record in run.records.values())


async def _status_is_right(run: Run) -> bool:
    queried_at = time.time()
    output = await run.plugin("status", "-A", "-o", "json")
    if not output.stdout:
        await run.miss("status-failed", f"exit code {output.code}: {output.stderr}")
        return False
    false_rows = [row for row in json.loads(output.stdout)["items"] if _is_false(run, row, queried_at)]
    with (run.evidence / "false-rows.txt").open("a") as file:
        file.writelines(f"{clock(queried_at)} {json.dumps(row)}\n" for row in false_rows)
    for row in false_rows[:EXPLAINED_ROWS]:
        name = row["object"]["name"]
        route = name if row["object"]["kind"] == "HTTPRoute" else ""
        await run.miss(f"status-{name}-{row.get('code', row['state'])}", f"{row['state']}: {row.get('why')}", route)
    return not false_rows


async def check_status(run: Run) -> list[Target]:
    results = []
    while not run.is_over():
        results.append(await _status_is_right(run))
        await asyncio.sleep(PAUSE_SECONDS)
    false = results.count(False)
    is_met = false < FALSE_QUERY_SHARE * len(results)
    return [Target("`status` queries with a false warning or unknown", f"{false} of {len(results)}", is_met)]


async def check_counts(run: Run) -> list[Target]:
    """Call it after the traffic has ended."""
    await asyncio.sleep(FLUSH_SECONDS)
    output = await run.plugin("stats", "--since=1h", "-o", "json")
    (run.evidence / "stats.json").write_text(output.stdout or output.stderr)
    flows = {flow["object"]["name"]: flow for flow in json.loads(output.stdout or "{}").get("routes", [])}
    requests = {route.name: run.records[route.name].statuses.total() for route in run.plan.routes}
    failures = {route.name: run.records[route.name].failures() for route in run.plan.routes}
    targets = []
    for field, true_counts in (("count", requests), ("errors", failures)):
        wrong = 0
        for route, true_count in true_counts.items():
            reported = flows.get(route, {}).get(field, 0)
            if abs(reported - true_count) > COUNT_TOLERANCE * true_count:
                wrong += 1
                await run.miss(f"stats-{field}", f"{route}: {reported} instead of {true_count}", route)
        measured = f"{len(true_counts) - wrong} of {len(true_counts)}"
        targets.append(Target(f"Routes with `{field}` of `stats` within 2 %", measured, wrong == 0))
    return targets
