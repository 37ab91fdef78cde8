"""Waits for a condition, or for the control plane to become idle."""

import sys
import time
from collections.abc import Callable

from .objects import has_status, writes
from .usage import cpu

WINDOW_SECONDS = 3
IDLE_CPU_SECONDS = 0.06
# How long to wait after the last API write, and how long to wait in total.
NO_WRITES_SECONDS = 90
LIMIT_SECONDS = 1800


def until(condition: Callable[[], bool], seconds: float, step: float = 0.005) -> bool:
    end = time.monotonic() + seconds
    while time.monotonic() < end:
        if condition():
            return True
        time.sleep(step)
    return False


def settled(processes: list[int], last_route: int | None = None) -> bool:
    """Waits until `last_route` has a status and one window passes with no API write and almost no CPU time.

    Prints a warning and returns False if that does not happen in time.
    """
    started = last_write = time.monotonic()
    count = writes()
    while True:
        cpu_before, count_before = cpu(processes), count
        time.sleep(WINDOW_SECONDS)
        used, count, now = cpu(processes) - cpu_before, writes(), time.monotonic()
        if count != count_before:
            last_write, reason = now, "it still writes to the API server"
        elif used >= IDLE_CPU_SECONDS:
            reason = f"it used {used * 1e3:.0f} ms of CPU in the last {WINDOW_SECONDS} s"
        elif last_route is not None and not has_status(last_route):
            reason = f"HTTPRoute bench/r{last_route} has no current status"
        else:
            return True
        if now - last_write > NO_WRITES_SECONDS or now - started > LIMIT_SECONDS:
            print(f"warning: the control plane did not settle in {now - started:.0f} s: {reason}", file=sys.stderr)
            return False
