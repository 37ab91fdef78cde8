"""What the checks count, for each fault."""

import enum
import time
from collections import Counter
from dataclasses import dataclass, field


class Check(enum.Enum):
    REQUESTS = "a request failed"
    PROTECTION = "a protected route was open"
    ATOMICITY = "a request had a third outcome"
    WAIT = "wait succeeded early"
    STATUSES = "a status was late"


@dataclass
class Episode:
    """One fault, from its start to the start of the next."""

    fault: str
    requests: int = 0
    anonymous_requests: int = 0
    reshaped_requests: int = 0
    wait_exit_codes: Counter[int] = field(default_factory=Counter)
    violations: Counter[Check] = field(default_factory=Counter)
    fault_seconds: float = 0
    status_seconds: float = 0
    served_seconds: float = 0
    load: float = 0


class Record:
    def __init__(self) -> None:
        self.started = time.monotonic()
        self.episodes = [Episode("setup")]
        self.problems: list[str] = []  # other reasons for which the run fails

    @property
    def now(self) -> Episode:
        return self.episodes[-1]

    def log(self, text: str) -> None:
        print(f"{time.strftime('%H:%M:%S', time.gmtime())} {text}", flush=True)

    def violate(self, check: Check, detail: str) -> None:
        self.now.violations[check] += 1
        if self.now.violations[check] <= 3:
            self.log(f"  ✗ {check.value}: {detail}")
