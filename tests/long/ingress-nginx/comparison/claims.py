"""Checks that `convert` calls a subject converted only if a scenario covers it."""

import re
from pathlib import Path

from comparison.model import Scenario
from gateway_testing.data import Json

SOURCE = Path("shared/convert/src/compared.rs")

_ROOT = Path(__file__).resolve().parents[4]


def _reported_as_converted(summary: Json) -> set[str]:
    notes = summary.get("controller", []) + summary.get("input", [])
    for ingress in summary.get("ingresses", {}).values():
        notes += ingress["notes"]
    return {note["subject"] for note in notes if note["treatment"] == "converted"}


def errors(answered: list[Scenario], summaries: list[Json]) -> list[str]:
    """`answered` are all scenarios that have recorded responses."""
    path = _ROOT / SOURCE
    constant = re.search(r'const COMPARED: &str =\s*"([^"]*)"', path.read_text()) if path.exists() else None
    if constant is None:
        return [f"{SOURCE} has no constant COMPARED"]
    compared = set(constant[1].replace("\\\n", " ").split())
    covered = {subject for scenario in answered for subject in scenario.valid_subjects}
    converted = {subject for summary in summaries for subject in _reported_as_converted(summary)}
    return [
        *(
            f"COMPARED has {subject}, but no scenario sets it to a valid value"
            for subject in sorted(compared - covered)
        ),
        *(f"convert reports {subject} as converted, but COMPARED lacks it" for subject in sorted(converted - compared)),
    ]
