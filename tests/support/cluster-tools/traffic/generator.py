"""Runs clients that send one request after another, and counts their requests and failures."""

import threading
import time
from collections import Counter
from collections.abc import Callable, Hashable
from dataclasses import dataclass, field
from typing import Generic, TypeVar

# How a client describes a failed request. Equal failures are counted together.
FailureT = TypeVar("FailureT", bound=Hashable)


@dataclass
class Tally(Generic[FailureT]):
    """The number of requests by client name, and the Unix times at which each failure happened."""

    sent: Counter[str] = field(default_factory=Counter)
    failures: dict[FailureT, list[float]] = field(default_factory=dict)

    def request_count(self) -> int:
        return self.sent.total()

    def failure_count(self) -> int:
        return sum(len(times) for times in self.failures.values())


class Traffic(Generic[FailureT]):
    """Runs each client in a thread, until `finish` is called or the process ends."""

    def __init__(self, pause_seconds: float) -> None:
        """A client pauses between the end of one request and the start of the next."""
        self._pause_seconds = pause_seconds
        self._threads: list[threading.Thread] = []
        self._finished = threading.Event()
        self._lock = threading.Lock()
        self._tally: Tally[FailureT] = Tally()

    def start_client(self, name: str, send: Callable[[], FailureT | None]) -> None:
        """`send` sends one request, and returns None if it succeeded."""
        thread = threading.Thread(target=self._run_client, args=(name, send), daemon=True)
        thread.start()
        self._threads.append(thread)

    def _run_client(self, name: str, send: Callable[[], FailureT | None]) -> None:
        while not self._finished.is_set():
            failure = send()
            with self._lock:
                self._tally.sent[name] += 1
                if failure is not None:
                    self._tally.failures.setdefault(failure, []).append(time.time())
            time.sleep(self._pause_seconds)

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
