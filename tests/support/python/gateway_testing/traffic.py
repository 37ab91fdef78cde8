"""Decides when clients send their requests. Each suite chooses the requests, and judges the responses."""

import asyncio
import contextlib
import itertools
import threading
import time
from collections import Counter
from collections.abc import AsyncIterator, Awaitable, Callable, Hashable, Iterable
from dataclasses import dataclass, field

from gateway_testing.net.connection import Connection
from gateway_testing.net.message import Message

# `on_schedule` waits at least this long, because each wake-up costs CPU time.
TICK_SECONDS = 0.02


async def turns(
    *, pause: float = 0, interval: float = 0, delay: float = 0, done: asyncio.Future[None] | None = None
) -> AsyncIterator[int]:
    """Yields 0, 1, 2 and so on, to a client that sends one request after another, until `done`.

    The first turn starts after `delay`. Each other starts `pause` after the end of the previous one, and at the
    earliest `interval` after its start.
    """
    for number in itertools.count():
        if done:
            await asyncio.wait([done], timeout=delay)
            if done.done():
                return
        elif delay:
            await asyncio.sleep(delay)
        due = time.monotonic() + interval
        yield number
        delay = max(pause, due - time.monotonic())


async def until_response(
    port: int, request: Message, is_wanted: Callable[[Message], bool], seconds: float, pause: float
) -> None:
    """Sends the request to loopback, each time on a new connection, until the response is the wanted one."""
    deadline = time.monotonic() + seconds
    async for _ in turns(pause=pause):
        with contextlib.closing(Connection("127.0.0.1", port, seconds)) as connection:
            reply = await connection.exchange(request)
        if is_wanted(reply):
            return
        if time.monotonic() > deadline:
            raise TimeoutError(f"after {seconds} s, {request.get(':authority')} still responds with {reply.headers}")


async def on_schedule[RequestT](
    schedule: Iterable[tuple[float, RequestT]],
    connections: list[Connection],
    send: Callable[[Connection, RequestT], Awaitable[None]],
) -> None:
    """Sends each request at its second on the next free connection, even if earlier ones have no response yet."""
    due: asyncio.Queue[RequestT | None] = asyncio.Queue()

    async def release() -> None:
        started = time.monotonic()
        for second, request in schedule:
            if (early := started + second - time.monotonic()) > 0:
                await asyncio.sleep(max(early, TICK_SECONDS))
            due.put_nowait(request)
        for _ in connections:
            due.put_nowait(None)

    async def work(connection: Connection) -> None:
        with contextlib.closing(connection):
            while (request := await due.get()) is not None:
                await send(connection, request)

    await asyncio.gather(*map(work, connections), release())


@dataclass
class Tally[FailureT: Hashable]:
    """The number of requests by client name, and the Unix times of each failure. Equal failures count together."""

    sent: Counter[str] = field(default_factory=Counter)
    failures: dict[FailureT, list[float]] = field(default_factory=dict)

    def request_count(self) -> int:
        return self.sent.total()

    def failure_count(self) -> int:
        return sum(len(times) for times in self.failures.values())


class Traffic[FailureT: Hashable]:
    """Counted clients for a program without an event loop. Each has a thread, until `finish` or the program's end."""

    def __init__(self, pause_seconds: float) -> None:
        """A client pauses between the end of one request and the start of the next."""
        self._pause_seconds = pause_seconds
        self._threads: list[threading.Thread] = []
        self._finished = threading.Event()
        self._lock = threading.Lock()
        self._tally: Tally[FailureT] = Tally()

    def start_client(
        self, name: str, connection: Connection, send: Callable[[Connection], Awaitable[FailureT | None]]
    ) -> None:
        """`send` sends one request, and returns None if it succeeded."""

        async def run() -> None:
            with contextlib.closing(connection):
                async for _ in turns(pause=self._pause_seconds):
                    if self._finished.is_set():
                        return
                    self._count(name, await send(connection))

        thread = threading.Thread(target=asyncio.run, args=(run(),), daemon=True)
        thread.start()
        self._threads.append(thread)

    def _count(self, name: str, failure: FailureT | None) -> None:
        with self._lock:
            self._tally.sent[name] += 1
            if failure is not None:
                self._tally.failures.setdefault(failure, []).append(time.time())

    def take_tally(self, wait_seconds: float) -> Tally[FailureT]:
        """Waits at most that long for each client's current request, and returns the requests since the last call."""
        with self._lock:
            sent_before = self._tally.sent.copy()

        deadline = time.monotonic() + wait_seconds
        for name, count in sent_before.items():
            while self._tally.sent[name] == count and time.monotonic() < deadline:
                time.sleep(self._pause_seconds)

        with self._lock:
            tally = self._tally
            self._tally = Tally()
        return tally

    def finish(self) -> Tally[FailureT]:
        """Stops each client after its current request, and returns the requests that `take_tally` has not returned."""
        self._finished.set()
        for thread in self._threads:
            thread.join()
        return self._tally
