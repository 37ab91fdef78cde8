"""Judges the result of a case."""

import enum
from collections.abc import Mapping
from dataclasses import dataclass

from gateway_testing.samples.cases import Case, Layout
from pairs import schemas
from pairs.batch import Result

# Findings about delivery and traffic. They report a failure, and are no reason for it.
SYMPTOMS = ("EGX-3", "EGX-4", "EGX-5")


class Outcome(enum.Enum):
    """The first four are no errors."""

    PASSED = "passed"
    EXPLAINED = "explained by a finding"
    REFUSED = "skipped: refused by a CRD"
    TOO_OLD = "skipped: needs a newer Envoy"
    NOT_LOADED = "not loaded by Envoy"
    FAILED = "probe failed"
    BLIND = "probe passed without its feature"
    TRACE = "trace disagrees"
    ORDER = "order matters"

    @property
    def is_error(self) -> bool:
        """Whether it fails the test."""
        return self not in (Outcome.PASSED, Outcome.EXPLAINED, Outcome.REFUSED, Outcome.TOO_OLD)


@dataclass(frozen=True)
class Verdict:
    """An outcome and its evidence."""

    outcome: Outcome
    detail: str = ""


def _listed(entries: Mapping[str, str]) -> str:
    return " | ".join(f"{name}: {text}" for name, text in entries.items())


def _reasons(result: Result) -> dict[str, str]:
    return {key: why for key, why in result.findings.items() if not key.split()[1].startswith(SYMPTOMS)}


def judge(case: Case, results: Mapping[Case, Result]) -> Verdict:
    """A feature alone must have no finding, so each finding of a pair is about the pair."""
    result = results[case]
    reasons = _reasons(result)
    if result.load_error:
        return Verdict(Outcome.NOT_LOADED, result.load_error)
    if case.layout is Layout.CONTROL:
        return Verdict(Outcome.PASSED if result.failures else Outcome.BLIND)
    if result.envoy_too_old and reasons:
        return Verdict(Outcome.TOO_OLD, _listed(reasons))
    if case.layout is Layout.ALONE and reasons:
        return Verdict(Outcome.FAILED, _listed(reasons))
    if refusals := {key: why for key, why in reasons.items() if schemas.is_validation_error(why)}:
        return Verdict(Outcome.REFUSED, _listed(refusals))
    if result.failures and (not reasons or result.required_failed):
        return Verdict(Outcome.FAILED, _listed(result.failures | result.findings))
    if (other := results.get(case.reordered())) and result.failures.keys() != other.failures.keys():
        return Verdict(Outcome.ORDER, _listed(result.failures) or "only the other order fails")
    if result.trace_errors:
        return Verdict(Outcome.TRACE, _listed(result.trace_errors))
    if result.failures:
        return Verdict(Outcome.EXPLAINED, _listed(reasons | result.failures))
    return Verdict(Outcome.PASSED)
