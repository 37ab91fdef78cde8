//! Compares the findings before and after. Each is listed once, however many objects report it.

mod identity;
mod runtime_flags;

use std::collections::{BTreeMap, BTreeSet};

use gateway_findings::catalogue::{FOREIGN_CLASS, LOSES_AUTHENTICATION};
use gateway_findings::problem::Problem;
use gateway_findings::query::ExplainKind;
use gateway_findings::report::{Finding, ReportedObject, Severity};
use gateway_reports::diagnose;
use gateway_reports::facts::suppression::is_suppressed_on;
use gateway_reports::facts::{ExplainContext, evidence_scope};
use gateway_reports::filter::Filter;
use gateway_reports::other_owners::{add_whom_to_ask, has_other_owner};

use self::identity::ProblemIdentity;
use crate::report::{FindingState, PreviewFinding, RequestChange, Suppression, sort};
use crate::{drains, same_mistake};

/// The findings from before and after: new ones first, then by severity.
pub fn compare_findings(
    current: &ExplainContext<'_>,
    proposed: &ExplainContext<'_>,
    requests: &[RequestChange],
) -> Vec<PreviewFinding> {
    let mut by_identity: BTreeMap<ProblemIdentity, [Vec<Problem>; 2]> = BTreeMap::new();
    for problem in all_problems(current) {
        let [before, _] = by_identity
            .entry(ProblemIdentity::of(&problem, current, proposed))
            .or_default();
        before.push(problem);
    }
    for problem in all_problems(proposed) {
        let [_, after] = by_identity
            .entry(ProblemIdentity::of(&problem, proposed, proposed))
            .or_default();
        after.push(problem);
    }

    let mut compared = Vec::new();
    for [mut before, mut after] in by_identity.into_values() {
        let unchanged = take_unchanged(&mut before, &mut after);
        for (context, problems, state) in [
            (proposed, after, FindingState::New),
            (proposed, unchanged, FindingState::Unchanged),
            (current, before, FindingState::Fixed),
        ] {
            compared.extend(
                problems
                    .into_iter()
                    .map(|problem| preview_finding(context, problem.into(), state)),
            );
        }
    }
    let mut of_changes: BTreeMap<(ReportedObject, String), Vec<PreviewFinding>> = BTreeMap::new();
    for finding in requests
        .iter()
        .filter_map(lost_authentication)
        .chain(drains::findings(current, proposed))
    {
        let of_change = preview_finding(proposed, finding, FindingState::New);
        let identity = (of_change.finding.object.clone(), of_change.finding.cause.clone());
        let known = of_changes.entry(identity).or_default();
        if !known.contains(&of_change) {
            known.push(of_change.clone());
            compared.push(of_change);
        }
    }
    compared.sort_by_cached_key(|PreviewFinding { finding, .. }| {
        (finding.code.clone(), finding.object.to_string(), finding.path.clone())
    });
    sort(&mut compared);
    same_mistake::join(compared)
}

/// The finding for a request that will reach a backend without its authentication or authorization.
fn lost_authentication(request: &RequestChange) -> Option<Finding> {
    if !request.opens {
        return None;
    }
    let route = request.after.route.clone()?;
    let cause = "requests that require authentication or authorization will be allowed without it";
    Some(LOSES_AUTHENTICATION.finding(route, cause).fix(LOSES_AUTHENTICATION.fix))
}

/// Removes pairs from the problems with one identity, and returns the later of each. An error that was a warning is new.
fn take_unchanged(before: &mut Vec<Problem>, after: &mut Vec<Problem>) -> Vec<Problem> {
    let severity = |problem: &Problem| problem.acknowledged.unwrap_or(problem.severity);
    let mut unchanged = Vec::new();
    for needs_same_words in [true, false] {
        unchanged.extend(after.extract_if(.., |new| {
            let is_earlier =
                |old: &Problem| severity(old) <= severity(new) && (!needs_same_words || old.cause == new.cause);
            before
                .iter()
                .position(is_earlier)
                .map(|index| before.remove(index))
                .is_some()
        }));
    }
    unchanged
}

/// The problems of every object that can be explained, without those that are only the effect of another.
fn all_problems(context: &ExplainContext<'_>) -> Vec<Problem> {
    // Many objects can report one problem, with their own evidence.
    let repetition = |problem: &Problem| {
        (
            problem.code.number,
            problem.object.to_string(),
            problem.path.clone(),
            problem.cause.clone(),
            problem.doubt.is_some(),
        )
    };
    let mut problems = BTreeMap::new();
    for (kind, key) in evidence_scope::objects(context, &Filter::default()) {
        // Faults of a referenced object are found through the objects that use it.
        if matches!(kind, ExplainKind::Used(_)) {
            continue;
        }
        let subject = context.subject_of(kind, &key);
        for mut problem in diagnose(context, kind, &key)
            .into_iter()
            .flat_map(|layer| layer.problems)
        {
            // As in `status`, an object of another controller is no error.
            if problem.acknowledged.unwrap_or(problem.severity) == Severity::Info || problem.code == FOREIGN_CLASS {
                continue;
            }
            // A preview judges the manifests, so a mistake is an error even if its Route serves.
            problem.is_tolerated = false;
            add_whom_to_ask(context, &subject, &mut problem);
            // The findings of objects that the caller may not get are removed, but this one is also about their Route.
            if kind.route().is_some() && has_other_owner(context, &subject, &problem.object) {
                problem.object = subject.clone();
                problem.path = None;
                problem.caused_by = None;
            }
            // The worst one stays, so it is acknowledged only if every object that reports it does that.
            let key = repetition(&problem);
            if problems
                .get(&key)
                .is_none_or(|known: &Problem| problem.severity <= known.severity)
            {
                problems.insert(key, problem);
            }
        }
    }

    for problem in runtime_flags::problems(context) {
        problems.insert(repetition(&problem), problem);
    }

    let place = |problem: &Problem| (problem.code.number, problem.object.clone(), problem.path.clone());
    let roots: BTreeSet<_> = problems
        .values()
        .filter(|problem| problem.caused_by.is_none())
        .map(place)
        .collect();
    let is_effect = |problem: &Problem| {
        problem
            .caused_by
            .as_ref()
            .is_some_and(|cause| roots.contains(&place(cause)))
    };
    problems.into_values().filter(|problem| !is_effect(problem)).collect()
}

/// `finding` with its own severity, and whether an annotation suppresses it. A preview judges a change and not whether
/// an object serves, so here the annotation applies to every error.
fn preview_finding(context: &ExplainContext<'_>, mut finding: Finding, state: FindingState) -> PreviewFinding {
    let acknowledged = finding.acknowledged.take();
    finding.severity = acknowledged.unwrap_or(finding.severity);
    let is_suppressed = acknowledged.is_some() || is_suppressed_on(context, &finding.object, &finding.code);
    PreviewFinding {
        state,
        suppressed: is_suppressed.then_some(Suppression::Annotation),
        finding,
    }
}
