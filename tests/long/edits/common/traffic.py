"""The clients of one probe."""

import asyncio
import contextlib
import enum
import itertools
import random
import time
from dataclasses import dataclass, field

from common.mocks import MIRRORS
from gateway_testing.client import CLOSED, Client, Session
from gateway_testing.data import Json
from gateway_testing.mocks.servers import Servers
from gateway_testing.net.message import Message
from gateway_testing.traffic import turns

# The rarest backend gets a fifth of the requests. These miss it less than once in ten million times.
MOST_AT_REST = 80
_keys = (f"request-{number}" for number in itertools.count())


@dataclass(frozen=True)
class Probe:
    """A request and the backend's reply, in the format of the feature samples."""

    request: Json
    reply: Json


class Sender(enum.Enum):
    """Which client sent a request."""

    AT_REST = "at rest"
    BUSY = "on a busy connection"
    NEW = "on a new connection"
    IDLE = "on an idle connection"


@dataclass
class Progress:
    """When each step was written, and the latest step that Envoy has fully applied."""

    drain_seconds: int
    written: list[float] = field(default_factory=list)
    at_rest: int = 0

    def drain_end(self, step: int) -> float:
        """The earliest time at which Envoy may close a connection of that step."""
        return self.written[step + 1] + self.drain_seconds if step + 1 < len(self.written) else float("inf")


@dataclass(frozen=True)
class Exchange:
    """One request. The version of any of `steps` may handle it. The mocks add to `received`, a mirror maybe late."""

    sender: Sender
    steps: range
    seconds_after_change: float
    reply: Message
    received: list[Json]

    @property
    def attempts(self) -> list[Json]:
        """What the backends received, without the mirrors."""
        return [each for each in self.received if each["server"] not in MIRRORS]


class Connection(Session):
    """`step` is the latest step that was at rest when it was made."""

    def __init__(self, client: Client, request: Json, step: int) -> None:
        super().__init__(client, request)
        self.step = step


class Clients:
    """`ended` counts the requests on connections that Envoy had the right to close."""

    def __init__(self, probe: Probe, client: Client, servers: Servers, progress: Progress) -> None:
        self._probe, self._client, self._servers, self._progress = probe, client, servers, progress
        self._idle: dict[int, list[Connection]] = {}
        self.exchanges: list[Exchange] = []
        self.ended = 0

    def _connection(self) -> Connection:
        return Connection(self._client, self._probe.request, self._progress.at_rest)

    async def _send(self, connection: Connection, sender: Sender) -> Exchange:
        key, progress = next(_keys), self._progress
        self._servers.replies[key] = self._probe.reply
        reply = await connection.send(key)
        now, steps = time.monotonic(), range(connection.step, len(progress.written))
        exchange = Exchange(sender, steps, now - progress.written[-1], reply, self._servers.received[key])
        may_end = connection.refused or now >= progress.drain_end(connection.step)
        if reply.get(":status") == CLOSED and connection.responses and may_end:
            self.ended += 1
        else:
            self.exchanges.append(exchange)
        return exchange

    async def _send_once(self, sender: Sender) -> Exchange:
        with contextlib.closing(self._connection()) as connection:
            return await self._send(connection, sender)

    async def sample(self, spread: int) -> None:
        """Sends requests at rest until `spread` backends have responded. Two connections stay open and idle."""
        idle = self._idle[self._progress.at_rest] = [self._connection(), self._connection()]
        seen = await asyncio.gather(*(self._send(connection, Sender.AT_REST) for connection in idle))
        while len(seen) < MOST_AT_REST:
            servers = {each.attempts[-1]["server"] for each in seen if each.attempts}
            if not servers or len(servers) >= spread:
                return
            seen += await asyncio.gather(*(self._send_once(Sender.AT_REST) for _ in range(min(len(seen), 32))))

    async def wake(self, step: int) -> None:
        """Uses up one of the connections that have been idle since that step."""
        with contextlib.closing(self._idle[step].pop()) as connection:
            if connection.usable:
                await self._send(connection, Sender.IDLE)

    async def keep_busy(self, interval: float, done: asyncio.Future[None]) -> None:
        """Sends a request every `interval` seconds, on one connection and on new ones in turn."""
        busy, senders = self._connection(), random.sample([Sender.BUSY, Sender.NEW], 2)
        async for turn in turns(interval=interval, delay=random.uniform(0, interval), done=done):
            sender = senders[turn % 2]
            if not busy.usable:
                busy = self._connection()
            await (self._send(busy, sender) if sender is Sender.BUSY else self._send_once(sender))
        busy.close()

    def close(self) -> None:
        """Closes the idle connections."""
        for connection in itertools.chain(*self._idle.values()):
            connection.close()
