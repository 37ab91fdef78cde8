"""What the clients got, and so which Routes may have a problem."""

import math
import time
from collections import Counter, defaultdict
from dataclasses import dataclass, field

NO_RESPONSE = 0
# How long a problem may still be reported after the first success that follows its repair.
RECOVERY_SECONDS = 120


@dataclass
class Record:
    """The responses for one hostname. Times are those of `time.time`."""

    statuses: Counter[int] = field(default_factory=Counter)
    by_second: defaultdict[int, Counter[int]] = field(default_factory=lambda: defaultdict(Counter))
    # A run harms a Route at most once.
    harmed_at: float = math.inf
    repaired_at: float = math.inf
    recovered_at: float = math.inf
    harmed_requests: list[float] = field(default_factory=list)
    unexpected: int = 0

    def add(self, intended: int, status: int) -> None:
        now = time.time()
        self.statuses[status] += 1
        self.by_second[int(now)][status] += 1
        if self.harmed_at <= now < self.repaired_at:
            self.harmed_requests.append(now)
        elif status == 200 and self.repaired_at <= now < self.recovered_at:
            self.recovered_at = now
        if status != intended and not self.may_have_problem(now):
            self.unexpected += 1

    def may_have_problem(self, when: float) -> bool:
        return bool(self.harmed_requests) and when < self.recovered_at + RECOVERY_SECONDS

    def failures(self) -> int:
        return sum(count for status, count in self.statuses.items() if status >= 500)

    def describe(self) -> str:
        return "\n".join(f"{clock(second)} {dict(statuses)}" for second, statuses in self.by_second.items())


def clock(when: float) -> str:
    return time.strftime("%H:%M:%S", time.localtime(when))
