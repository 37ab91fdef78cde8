"""Puts each scenario into one of four classes."""

import enum
from dataclasses import dataclass, field

from comparison import differences, excuses
from comparison.batch import Result
from comparison.differences import Difference
from comparison.excuses import Note
from comparison.model import Observation, Request, Scenario, key_of
from gateway_testing.data import Json


class Outcome(enum.Enum):
    """A later one is worse."""

    ALIKE = "alike"
    NOTED = "differs with a note"
    SILENT = "differs in silence"
    OPENED = "opened"

    @property
    def fails(self) -> bool:
        return self in (Outcome.SILENT, Outcome.OPENED)


@dataclass(frozen=True)
class Mismatch:
    """A request with different results."""

    request: Request
    nginx: Observation
    envoy: Observation
    # The note that explains each difference.
    differences: dict[Difference, Note | None]


@dataclass(frozen=True)
class Verdict:
    outcome: Outcome
    notes: list[Note]
    mismatches: list[Mismatch] = field(default_factory=list)
    # Why no responses were compared.
    remark: str = ""


def _notes(summary: Json, ingresses: list[Json]) -> list[Note]:
    notes = []
    for key in map(key_of, ingresses):
        notes += [Note.parse(note) for note in summary.get("ingresses", {}).get(key, {}).get("notes", [])]
        if key in summary.get("skipped", {}):
            notes.append(Note.of_skipped_ingress(summary["skipped"][key]))
    return notes + [Note.parse(note) for note in summary.get("controller", []) + summary.get("input", [])]


def _ingresses_of(host: str, scenario: Scenario) -> list[Json]:
    """All of them for a host that no rule names, such as an alias."""
    named = [
        ingress
        for ingress in scenario.ingresses
        if any(rule.get("host") == host for rule in ingress["spec"].get("rules", []))
    ]
    return named or scenario.ingresses


def outcome_of(difference: Difference, note: Note | None) -> Outcome:
    if note:
        return Outcome.NOTED
    return Outcome.OPENED if difference.opens else Outcome.SILENT


def judge(scenario: Scenario, recorded: list[Observation] | None, result: Result) -> Verdict:
    notes = _notes(result.summary, scenario.ingresses)
    if result.error:
        return Verdict(Outcome.SILENT, notes, remark=result.error)
    if result.refusal:
        is_right = not any(differences.is_served(seen) for seen in recorded or [])
        return Verdict(Outcome.NOTED if is_right else Outcome.SILENT, notes, remark=result.refusal)
    if recorded is None:
        is_told = any(note.stops_the_switch or note.treatment == "skipped" for note in notes)
        return Verdict(Outcome.NOTED if is_told else Outcome.SILENT, notes, remark="nginx rejects this configuration")

    mismatches = []
    outcomes = [Outcome.ALIKE]
    for request, nginx, envoy in zip(scenario.requests, recorded, result.observations[scenario.name], strict=True):
        candidates = _notes(result.summary, _ingresses_of(request.host, scenario))
        explained = {}
        for difference in differences.find(request, scenario.namespace, nginx, envoy):
            note = next((note for note in candidates if excuses.explains(note, difference, request, nginx)), None)
            explained[difference] = note
            outcomes.append(outcome_of(difference, note))
        if explained:
            mismatches.append(Mismatch(request, nginx, envoy, explained))
    return Verdict(max(outcomes, key=list(Outcome).index), notes, mismatches)
