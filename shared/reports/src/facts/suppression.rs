//! Applies the annotation that suppresses problems. Every verdict passes through [`acknowledge`].

use gateway_findings::problem::{LayerResult, Problem};
use gateway_findings::report::{ReportedObject, Severity};
use gateway_findings::suppression::suppresses;

use super::ExplainContext;
use super::traffic::{RuleProblem, RuleProblems};

/// Whether the annotation of `object` lists `code`.
pub fn is_suppressed_on(context: &ExplainContext<'_>, object: &ReportedObject, code: &str) -> bool {
    let metadata = context.outcome.resources.metadata(&object.kind, &object.object_key());
    metadata.is_some_and(|metadata| suppresses(metadata, code))
}

/// Acknowledges `problem` if its object suppresses it, or `subject`, for which it is reported.
pub(crate) fn acknowledge(context: &ExplainContext<'_>, subject: &ReportedObject, problem: &mut Problem) {
    let code = problem.code.code();
    if is_suppressed_on(context, &problem.object, &code) || is_suppressed_on(context, subject, &code) {
        problem.acknowledge();
    }
}

/// `problems` of `subject` with the suppressed ones acknowledged, the most severe first.
pub(crate) fn acknowledged_problems(
    context: &ExplainContext<'_>,
    subject: &ReportedObject,
    mut problems: Vec<Problem>,
) -> Vec<Problem> {
    for problem in &mut problems {
        acknowledge(context, subject, problem);
    }
    problems.sort_by_key(|problem| problem.severity);
    problems
}

/// `layers` of `subject` with the suppressed warnings acknowledged. An error has already decided its layer's verdict.
pub(crate) fn acknowledged_layers(
    context: &ExplainContext<'_>,
    subject: &ReportedObject,
    mut layers: Vec<LayerResult>,
) -> Vec<LayerResult> {
    for problem in layers.iter_mut().flat_map(|layer| &mut layer.problems) {
        if problem.severity == Severity::Warning {
            acknowledge(context, subject, problem);
        }
    }
    layers
}

/// Acknowledges the problems on traffic that their object, their Route or their backend suppresses. Gateways, backends
/// and policies report the same problems, so they agree with the Route.
pub(crate) fn acknowledge_rule_problems(context: &ExplainContext<'_>, problems: &mut RuleProblems) {
    for (route, of_route) in problems {
        let route = context.subject(route.kind.kind(), &route.key);
        for found in of_route {
            acknowledge_rule_problem(context, &route, found);
        }
    }
}

/// Acknowledges `found` if its object, its backend or `route` suppresses it.
pub(crate) fn acknowledge_rule_problem(context: &ExplainContext<'_>, route: &ReportedObject, found: &mut RuleProblem) {
    acknowledge(context, route, &mut found.problem);
    if let Some(backend) = &found.backend {
        acknowledge(context, backend, &mut found.problem);
    }
    found.stops_rule &= found.problem.acknowledged.is_none();
}
