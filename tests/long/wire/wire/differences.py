"""Compares the records of both sides, except for the differences that the manual lists."""

import enum
import re
from collections import defaultdict
from dataclasses import dataclass, field, replace
from fnmatch import fnmatchcase
from pathlib import Path

from wire.records import Record

PAGE = Path(__file__).resolve().parents[4] / "docs/operating/wire.md"
ROW = re.compile(r"\|.*\| (\w+) \| `(\S+) (\S+)` \|")
HASH = re.compile(r"~~[0-9a-f]{12}|~[0-9a-f]{8}|^[0-9a-f]{12}$|^[0-9a-f]{8}(~~[0-9a-f]{12})?$")
# Beyond this number, the records of a channel are listed without a search for the most similar one.
MOST_PAIRED = 300


class Extent(enum.Enum):
    """By how much the default side may differ."""

    HASH = "Hash"
    ANYTHING = "Anything"
    # The default side has more records. The entry's key is a pattern for their `KEY=VALUE`.
    ADDITION = "Addition"


@dataclass(frozen=True)
class Entry:
    """A row of the manual's list. It excuses the values whose channel and key match."""

    extent: Extent
    channel: str
    key: str

    def __str__(self) -> str:
        return f"{self.channel} {self.key}"


def entries() -> list[Entry]:
    """The rows of the page's last table."""
    rows = [line for line in PAGE.read_text().rpartition("|---")[2].splitlines()[1:] if line.startswith("|")]
    found = [ROW.fullmatch(row) for row in rows]
    if not rows or not all(found):
        raise ValueError(f"each row of the last table in {PAGE} must match {ROW.pattern}")
    return [Entry(Extent(row[1]), row[2], row[3]) for row in found if row]


@dataclass(frozen=True)
class Difference:
    """The values in which a record of the reference differs from the most similar one of the default side."""

    channel: str
    where: str
    keys: tuple[str, ...]
    detail: str = field(compare=False)


def _excused(record: Record, allowed: list[Entry]) -> tuple[Record, set[Entry]]:
    """The record without what may differ, and the entries that have removed something."""
    values, used = dict(record.values), set()
    for entry in (entry for entry in allowed if fnmatchcase(record.channel, entry.channel)):
        for key in [key for key in values if fnmatchcase(key, entry.key)]:
            rest = HASH.sub("", values[key]) if entry.extent is Extent.HASH else ""
            if rest != values[key]:
                used.add(entry)
                values[key] = rest
                if not rest:
                    del values[key]
    return replace(record, values=tuple(values.items())), used


def _additions(records: set[Record], entry: Entry) -> set[Record]:
    own = (record for record in records if entry.extent is Extent.ADDITION and record.channel == entry.channel)
    return {record for record in own if any(fnmatchcase("=".join(value), entry.key) for value in record.values)}


def _where(record: Record) -> str:
    named = [value for key, value in record.values if "probe" in key or key in ("name", "command", "headers.:path")]
    return " ".join([record.case, *named[:2]]).strip()


def _difference(reference: Record | None, default: Record | None) -> Difference:
    either = reference or default
    assert either
    left, right = (dict(record.values) if record else {} for record in (reference, default))
    keys = tuple(sorted(key for key in left.keys() | right.keys() if left.get(key) != right.get(key)))
    if reference and default:
        detail = "; ".join(f"{key}: {left.get(key)!r:.200} -> {right.get(key)!r:.200}" for key in keys)
        return Difference(either.channel, _where(either), keys, detail)
    side = "reference" if reference else "default side"
    return Difference(either.channel, _where(either), (side,), f"only on the {side}: {left or right}")


def _paired(reference: list[Record], default: list[Record]) -> list[Difference]:
    """Two records are a pair if they share more than half of their values."""
    found, rest = [], {record: set(record.values) for record in default}
    for record in reference:
        candidates = rest if len(reference) <= MOST_PAIRED else {}
        best = max(candidates, key=lambda other: len(rest[other].intersection(record.values)), default=None)
        if best and 2 * len(rest[best].intersection(record.values)) > len(record.values):
            del rest[best]
            found.append(_difference(record, best))
        else:
            found.append(_difference(record, None))
    return found + [_difference(None, record) for record in rest]


def compare(reference: set[Record], default: set[Record], allowed: list[Entry]) -> tuple[list[Difference], set[Entry]]:
    """The differences that no entry excuses, and the entries that have excused one."""
    used: set[Entry] = set()
    for entry in allowed:
        if added := _additions(default - reference, entry):
            default = default - added
            used.add(entry)
    sides = []
    for own, other in ((reference, default), (default, reference)):
        excused = [_excused(record, allowed) for record in own - other]
        used = used.union(*(by for _, by in excused))
        sides.append({record for record, _ in excused} | (own & other))
    groups: defaultdict[tuple[str, str], tuple[list[Record], list[Record]]] = defaultdict(lambda: ([], []))
    for record in sorted(sides[0] ^ sides[1]):
        groups[record.channel, record.case][record in sides[1]].append(record)
    return [difference for group in groups.values() for difference in _paired(*group)], used
