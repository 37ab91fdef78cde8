"""Causes the outages, and checks which alerts fire."""

import asyncio
import json
import time
from dataclasses import dataclass

from paging import prometheus
from paging.plan import OUTAGES, Behavior, Outage
from paging.run import Run, Target

POLL_SECONDS = 5
ROUTE_ALERTS = ("GatewayRouteFailing", "GatewayRouteDegraded")


@dataclass(frozen=True)
class Alert:
    route: str
    fired_at: float
    is_page: bool
    is_false: bool


async def _cause(run: Run, outage: Outage) -> None:
    records = [run.records[route] for route in run.routes_of(outage.service)]
    await run.sleep_until(outage.start)
    run.log(f"Service {outage.service} {outage.behavior.value}")
    for record in records:
        record.harmed_at = time.time()
    await run.backends[outage.service].behave(outage.behavior)
    await run.sleep_until(outage.end)
    for arguments in (["status"], ["explain", "gateway/edge"]):
        output = await run.plugin(*arguments)
        (run.evidence / f"outage-{outage.service}-{arguments[0]}.txt").write_text(output.stdout + output.stderr)
    await run.backends[outage.service].behave(Behavior.HEALTHY)
    for record in records:
        record.repaired_at = time.time()
    run.log(f"Service {outage.service} is repaired")


async def _watch(run: Run, alerts: dict[str, Alert]) -> None:
    """An alert that restarts, or changes a label, is a new one."""
    while not run.is_over():
        for firing in await prometheus.firing_alerts():
            labels, now = firing["labels"], time.time()
            identity = json.dumps([labels, firing["activeAt"]], sort_keys=True)
            if identity in alerts:
                continue
            route = labels.get("route", "").removeprefix("default/")
            is_true = labels["alertname"] in ROUTE_ALERTS and run.records[route].may_have_problem(now)
            alerts[identity] = Alert(route, now, labels["severity"] == "critical", not is_true)
            run.log(f"{labels['alertname']}: {firing['annotations']['summary']}")
            if not is_true:
                await run.miss(f"false-alert-{len(alerts)}", identity, route)
        await asyncio.sleep(POLL_SECONDS)


def _pages_of(run: Run, outage: Outage, alerts: dict[str, Alert]) -> list[Alert]:
    routes = run.routes_of(outage.service)
    return [alert for alert in alerts.values() if alert.is_page and alert.route in routes]


async def _expect_page(run: Run, outage: Outage, alerts: dict[str, Alert]) -> None:
    await _cause(run, outage)
    if (count := len(_pages_of(run, outage, alerts))) != 1:
        await run.miss(f"pages-{outage.service}", f"{count} pages during the outage", run.routes_of(outage.service)[0])


def _one_page(run: Run, outage: Outage, alerts: dict[str, Alert]) -> Target:
    records = [run.records[route] for route in run.routes_of(outage.service)]
    pages = _pages_of(run, outage, alerts)
    measured = f"{len(pages)}, for {sum(len(record.harmed_requests) for record in records):,} failed requests"
    if pages:
        measured += f", after {pages[0].fired_at - records[0].harmed_at:.0f} s"
    is_met = len(pages) == 1 and records[0].harmed_at < pages[0].fired_at < records[0].repaired_at
    return Target(f"pages for the outage of {outage.service}", measured, is_met)


async def check(run: Run) -> list[Target]:
    alerts: dict[str, Alert] = {}
    await asyncio.gather(_watch(run, alerts), *(_expect_page(run, outage, alerts) for outage in OUTAGES))
    false_pages = sum(alert.is_false and alert.is_page for alert in alerts.values())
    false_others = sum(alert.is_false and not alert.is_page for alert in alerts.values())
    return [
        Target("false pages", str(false_pages), false_pages == 0),
        Target("other false alerts", str(false_others), false_others == 0),
        *(_one_page(run, outage, alerts) for outage in OUTAGES),
    ]
