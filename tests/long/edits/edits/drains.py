"""Judges and counts what the neighbors saw."""

from collections import Counter
from dataclasses import dataclass

from edits.limits import Limit
from edits.neighbor import Experience

# These say nothing about edits of a Route with filter slots.
COUNTED_APART = (Limit.NO_SLOTS, Limit.LISTENER)


@dataclass(frozen=True)
class DrainVerdict:
    """What the neighbor of one edit saw, and the limit that allows a drain."""

    seen: Experience
    limit: Limit | None

    @property
    def failures(self) -> list[str]:
        """One line for each reason to fail the test."""
        lines = [f"neighbor: {error}" for error in self.seen.errors]
        if self.seen.drain_signs and not self.limit:
            lines.append(f"drain: {', '.join(f'{sign} {when}' for sign, when in self.seen.drain_signs.items())}")
        return lines


def _drained(verdicts: list[DrainVerdict], *limits: Limit | None) -> str:
    own = [each for each in verdicts if each.limit in limits]
    return f"{sum(bool(each.seen.drain_signs) for each in own)} of {len(own)}"


def summary(verdicts: list[DrainVerdict]) -> list[str]:
    """The totals of a run."""
    counts = Counter({"messages echoed": sum(each.seen.messages for each in verdicts)})
    counts.update(sign for each in verdicts for sign in each.seen.drain_signs)
    counts["errors"] = sum(len(each.seen.errors) for each in verdicts)
    met = [limit for limit in Limit if any(each.limit is limit for each in verdicts)]
    known = [limit for limit in met if limit not in COUNTED_APART]
    return [
        f"{len(verdicts)} neighbors: {'; '.join(f'{count} {name}' for name, count in counts.items())}",
        f"{_drained(verdicts, None, *known)} edits of a Route or its policies drained",
        f"  {_drained(verdicts, None)} without a known limit",
        *(f"  {_drained(verdicts, limit)} with a known limit: {limit.value}" for limit in known),
        *(f"{_drained(verdicts, limit)} other edits drained: {limit.value}" for limit in met if limit not in known),
    ]
