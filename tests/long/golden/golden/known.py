"""The intended differences of known.yaml, whose first lines describe the format."""

import re
from dataclasses import dataclass
from pathlib import Path

from .documents import GoldenError, load

KNOWN = Path(__file__).resolve().parent.parent / "known.yaml"
# The sets of cases: CORPUS with PAIRS, and those from PEER_SOURCE.
CASE_SETS = ("corpus", "source")


@dataclass(frozen=True, eq=False)
class Excuse:
    """One pattern of an entry."""

    why: str
    cases: re.Pattern[str]
    difference: re.Pattern[str]
    # The sets of cases in which it must excuse a difference.
    needed_in: tuple[str, ...]


@dataclass(frozen=True)
class Verdict:
    unexcused: list[str]
    used: set[Excuse]


def read_excuses(path: Path) -> list[Excuse]:
    entries = load(path)
    if not isinstance(entries, list):
        raise GoldenError(f"{path} must be a list of entries")
    excuses = []
    for number, entry in enumerate(entries, 1):
        try:
            excuses += excuses_of(entry)
        except (ValueError, re.error) as error:
            raise GoldenError(f"{path}: entry {number}: {error}") from error
    return excuses


def excuses_of(entry: object) -> list[Excuse]:
    if not isinstance(entry, dict) or entry.keys() - {"needed_in"} != {"why", "cases", "differences"}:
        raise ValueError("the fields are `why`, `cases`, `differences` and, optionally, `needed_in`")
    patterns = entry["differences"]
    if not isinstance(patterns, list) or not patterns:
        raise ValueError("`differences` must be a list of patterns")
    if not all(isinstance(text, str) and text for text in [entry["why"], entry["cases"], *patterns]):
        raise ValueError("`why`, `cases` and each pattern must be text")
    needed_in: tuple[str, ...] = CASE_SETS
    if "needed_in" in entry:
        if entry["needed_in"] not in CASE_SETS:
            raise ValueError(f"`needed_in` must be {' or '.join(CASE_SETS)}")
        needed_in = (entry["needed_in"],)
    cases = re.compile(entry["cases"])
    return [Excuse(entry["why"], cases, re.compile(pattern), needed_in) for pattern in patterns]


def judge(excuses: list[Excuse], case_name: str, differences: list[str]) -> Verdict:
    verdict = Verdict([], set())
    if not differences:
        return verdict
    of_case = [excuse for excuse in excuses if excuse.cases.search(case_name)]
    for line in differences:
        matching = [excuse for excuse in of_case if excuse.difference.search(line)]
        verdict.used.update(matching)
        if not matching:
            verdict.unexcused.append(line)
    return verdict


def unused(excuses: list[Excuse], used: set[Excuse], case_set: str) -> list[Excuse]:
    """The patterns that excused nothing, although all cases of a set that needs them were run."""
    return [excuse for excuse in excuses if case_set in excuse.needed_in and excuse not in used]
