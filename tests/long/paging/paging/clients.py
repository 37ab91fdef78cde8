"""Sends each request at its time, whether or not earlier ones have their responses."""

import asyncio
import heapq
import itertools
from collections.abc import Iterator, Mapping
from random import Random
from typing import NamedTuple

from gateway_testing import traffic
from gateway_testing.net import message
from gateway_testing.net.connection import Connection, NoResponse
from paging import arrivals
from paging.objects import GATEWAY_PORT
from paging.plan import Route
from paging.truth import NO_RESPONSE, Record

NOT_FOUND_SHARE = 0.015
STRAY_ERROR_SHARE = 0.001
UNKNOWN_HOST = "unknown"
USER_CONNECTIONS = 200
SCANNER_CONNECTIONS = 4


class Request(NamedTuple):
    second: float
    host: str
    intended_status: int


def _route_requests(random: Random, route: Route) -> Iterator[Request]:
    for second in route.pattern(random, route.rate):
        draw = random.random()
        yield Request(
            second, route.name, 500 if draw < STRAY_ERROR_SHARE else 404 if draw > 1 - NOT_FOUND_SHARE else 200
        )


def _scans(random: Random, routes: list[Route]) -> Iterator[Request]:
    """About every 90 seconds, a scanner tries missing paths on one Route, on many, or on an unknown hostname."""
    second, names = 0.0, [route.name for route in routes]
    while True:
        start = second + random.expovariate(1 / 75)
        hosts = random.choice([[random.choice(names)], names, [UNKNOWN_HOST]])
        offsets = arrivals.steady(random, 10)
        for _ in range(random.randint(30, 300)):
            second = start + next(offsets)
            yield Request(second, random.choice(hosts), 404)


async def _send_all(
    requests: Iterator[Request], addresses: list[str], records: Mapping[str, Record], seconds: float
) -> None:
    """Uses one connection for each source address, in turn."""

    async def send_one(connection: Connection, request: Request) -> None:
        connection.close_if_ended()
        reply = await connection.send(message.request(f"{request.host}.example.com", f"/{request.intended_status}"))
        records[request.host].add(
            request.intended_status, NO_RESPONSE if isinstance(reply, NoResponse) else reply.status
        )

    schedule = ((each.second, each) for each in itertools.takewhile(lambda each: each.second < seconds, requests))
    connections = [Connection("127.0.0.1", GATEWAY_PORT, source=address) for address in addresses]
    await traffic.on_schedule(schedule, connections, send_one)


async def send(random: Random, routes: list[Route], records: Mapping[str, Record], seconds: float) -> None:
    users = heapq.merge(*(_route_requests(Random(random.random()), route) for route in routes))
    await asyncio.gather(
        _send_all(iter(users), [f"127.0.2.{n + 1}" for n in range(USER_CONNECTIONS)], records, seconds),
        _send_all(_scans(random, routes), ["127.0.3.1"] * SCANNER_CONNECTIONS, records, seconds),
    )
