"""Sends each request at its time, whether or not earlier ones have their responses."""

import asyncio
import heapq
import time
from collections.abc import Iterator, Mapping
from random import Random
from typing import NamedTuple, cast

from paging import arrivals
from paging.objects import GATEWAY_PORT
from paging.plan import Route
from paging.truth import NO_RESPONSE, Record

NOT_FOUND_SHARE = 0.015
STRAY_ERROR_SHARE = 0.001
UNKNOWN_HOST = "unknown"
TICK_SECONDS = 0.02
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


class _Connection(asyncio.Protocol):
    def __init__(self, idle: "asyncio.Queue[_Connection]") -> None:
        self._idle = idle
        self._received = b""
        self._pending: tuple[Record, int] | None = None
        self._transport: asyncio.Transport | None = None

    async def send(self, source: str, request: Request, record: Record) -> None:
        while not self._transport:
            loop = asyncio.get_running_loop()
            await loop.create_connection(lambda: self, "127.0.0.1", GATEWAY_PORT, local_addr=(source, 0))
        self._pending = (record, request.intended_status)
        head = f"GET /{request.intended_status} HTTP/1.1\r\nhost: {request.host}.example.com\r\n\r\n"
        self._transport.write(head.encode())

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self._transport = cast(asyncio.Transport, transport)

    def connection_lost(self, error: Exception | None) -> None:
        self._transport = None
        self._finish(NO_RESPONSE)

    def data_received(self, data: bytes) -> None:
        self._received += data
        head, separator, body = self._received.partition(b"\r\n\r\n")
        if separator and len(body) >= int(head.partition(b"content-length: ")[2].partition(b"\r")[0]):
            self._finish(int(head.split(maxsplit=2)[1]))

    def _finish(self, status: int) -> None:
        if self._pending:
            record, intended = self._pending
            record.add(intended, status)
            self._pending, self._received = None, b""
            self._idle.put_nowait(self)


async def _send_all(
    requests: Iterator[Request], addresses: list[str], records: Mapping[str, Record], seconds: float
) -> None:
    """Uses one connection for each source address, in turn."""
    idle: asyncio.Queue[_Connection] = asyncio.Queue()
    sources = {_Connection(idle): address for address in addresses}
    for connection in sources:
        idle.put_nowait(connection)
    started = time.monotonic()
    while (request := next(requests)).second < seconds:
        if (early := started + request.second - time.monotonic()) > 0:
            await asyncio.sleep(max(early, TICK_SECONDS))
        connection = await idle.get()
        await connection.send(sources[connection], request, records[request.host])
    for _ in sources:
        await idle.get()


async def send(random: Random, routes: list[Route], records: Mapping[str, Record], seconds: float) -> None:
    users = heapq.merge(*(_route_requests(Random(random.random()), route) for route in routes))
    await asyncio.gather(
        _send_all(iter(users), [f"127.0.2.{n + 1}" for n in range(USER_CONNECTIONS)], records, seconds),
        _send_all(_scans(random, routes), ["127.0.3.1"] * SCANNER_CONNECTIONS, records, seconds),
    )
