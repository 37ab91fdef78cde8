"""What a case showed: its failures, and figures for the totals of the run."""

import enum
import statistics
from collections import Counter, defaultdict
from dataclasses import dataclass, field

SLOW_SECONDS = 5


class Failure(enum.Enum):
    """Each of these fails the test. The README of a suite explains those that it reports."""

    THIRD_OUTCOME = "third outcome"
    OUTCOME_OF_CULPRIT = "third outcome of the culprit"
    DRAIN = "drain"
    NEIGHBOR = "error of the neighbor"
    BLAMED = "blamed"
    CRASH = "crash"
    LATE = "late"
    DIFFERENCE = "difference"
    FAILED_REQUEST = "failed request"
    NOT_JUDGED = "not judged"


def _describe_times(times: list[float | None]) -> str:
    known = [each for each in times if each is not None]
    parts = [f"{len(times)} in all"]
    if known:
        parts.append(f"median {statistics.median(known):.1f} s, most {max(known):.1f} s")
        parts.append(f"{sum(each > SLOW_SECONDS for each in known)} over {SLOW_SECONDS} s")
    parts.append(f"{len(times) - len(known)} never")
    return ", ".join(parts)


@dataclass
class Figures:
    """Figures by name. A share has one entry for each thing that it is about. A time of None means never."""

    counts: Counter[str] = field(default_factory=Counter)
    shares: defaultdict[str, list[bool]] = field(default_factory=lambda: defaultdict(list))
    times: defaultdict[str, list[float | None]] = field(default_factory=lambda: defaultdict(list))

    def add(self, other: Figures) -> None:
        """Adds the figures of a case to these totals."""
        self.counts.update(other.counts)
        for name, share in other.shares.items():
            self.shares[name] += share
        for name, times in other.times.items():
            self.times[name] += times

    def lines(self) -> list[str]:
        """One line for each name."""
        lines = [f"{name}: {count}" for name, count in self.counts.items()]
        lines += [f"{name}: {sum(share)} of {len(share)}" for name, share in self.shares.items()]
        lines += [f"{name}: {_describe_times(times)}" for name, times in self.times.items()]
        return sorted(lines)


@dataclass
class Verdict:
    """The case passes if it has no failure."""

    number: int
    title: str
    failures: list[tuple[Failure, str]] = field(default_factory=list)
    figures: Figures = field(default_factory=Figures)

    def fail(self, failure: Failure, *details: str) -> None:
        """Adds one failure for each of the details."""
        self.failures += [(failure, each) for each in details]


@dataclass
class Result:
    """What a batch showed. After an `error`, the cases without a verdict are not judged."""

    verdicts: list[Verdict] = field(default_factory=list)
    notes: list[str] = field(default_factory=list)
    error: str = ""
