//! The problems for the fault of a policy, and for the rules that fail closed because of it.

use gateway_api::diagnostic::Diagnostic;
use gateway_findings::catalogue;
use gateway_findings::problem::Problem;
use gateway_findings::query::ExplainKind;
use gateway_findings::report::{ReportedObject, Severity};
use gateway_findings::words::list;
use gateway_translate::decision::{ClosedRule, ParentDecision};
use gateway_translate::policies::attachment::applied::left_out_settings;
use gateway_translate::policies::enforcement::{FailClosedCause, FailClosedOwner};
use gateway_translate::policies::left_out::LeftOut;

use crate::facts::{ExplainContext, sources};
use crate::layers::remedy;

/// A problem for each policy that closes rules of a route under `parent`.
pub(super) fn fail_closed_problems(context: &ExplainContext<'_>, parent: &ParentDecision) -> Vec<Problem> {
    let mut rules_by_cause: Vec<(&FailClosedCause, Vec<usize>)> = Vec::new();
    for ClosedRule { rule, because } in parent.listeners().iter().flat_map(|listener| &listener.closed) {
        match rules_by_cause.iter_mut().find(|(cause, _)| *cause == because) {
            Some((_, rules)) if rules.contains(rule) => {}
            Some((_, rules)) => rules.push(*rule),
            None => rules_by_cause.push((because, vec![*rule])),
        }
    }

    let mut problems = Vec::new();
    for (cause, rules) in rules_by_cause {
        let breaks: Vec<String> = rules.iter().map(|rule| format!("spec.rules[{rule}]")).collect();
        let effect = format!("requests to {} get 500", list(&breaks, "and"));
        let problem = fail_closed_problem(context, cause).fact("effect", effect);
        problems.push(Problem { breaks, ..problem });
    }
    problems
}

/// A warning for each invalid setting that a route under `parent` is served without. The error is the policy's.
pub(super) fn left_out_problems(context: &ExplainContext<'_>, parent: &ParentDecision) -> Vec<Problem> {
    let mut reported = Vec::new();
    let mut problems = Vec::new();
    for applied in parent
        .listeners()
        .iter()
        .flat_map(|listener| &listener.policies)
        .flatten()
    {
        for LeftOut { policy, fault, .. } in left_out_settings(applied) {
            if reported.contains(&(policy, fault)) {
                continue;
            }
            reported.push((policy, fault));

            let subject = context.subject_of(ExplainKind::Raw(policy.kind), &policy.key);
            let cause = diagnostic_problem(problem_type(fault), &subject, fault);
            let mut problem = cause.clone().fixes(remedy::fixes(context, &subject, fault));
            problem.severity = Severity::Warning;
            problem.cause = format!("{policy} applies only in part: {fault}");
            problem.caused_by = Some(Box::new(cause));
            problems.push(problem);
        }
    }
    problems
}

/// The problem for a setting that isn't enforced, on the object that has it.
pub(crate) fn fail_closed_problem(context: &ExplainContext<'_>, closing: &FailClosedCause) -> Problem {
    let subject = match &closing.by {
        FailClosedOwner::Policy(policy) => context.subject_of(ExplainKind::Raw(policy.kind), &policy.key),
        FailClosedOwner::Parent(kind, key) => context.subject(kind.names().kind, key),
    };
    let problem = match &closing.fault {
        Some(fault) => {
            let fixes = sources::suggested_fixes(context, &subject, &closing.field)
                .unwrap_or_else(|| remedy::fixes(context, &subject, fault));
            let caused_by = Some(Box::new(diagnostic_problem(problem_type(fault), &subject, fault)));
            let effect = problem_type(fault)
                .problem(subject, closing.to_string())
                .for_fault(fault)
                .fixes(fixes);
            Problem { caused_by, ..effect }
        }
        // The field is unknown.
        None => catalogue::CLOSED_BY_POLICY
            .problem(subject, closing.to_string())
            .fix(catalogue::CLOSED_BY_POLICY.fix),
    };
    problem.at(closing.field.clone())
}

/// A problem with the message of `diagnostic`, at its field if it has one.
pub(crate) fn diagnostic_problem(
    definition: catalogue::FindingType,
    subject: &ReportedObject,
    diagnostic: &Diagnostic,
) -> Problem {
    let problem = definition
        .problem(subject.clone(), diagnostic.message.clone())
        .for_fault(diagnostic);
    if diagnostic.path.is_root() {
        problem
    } else {
        problem.at(diagnostic.path.to_string())
    }
}

/// The catalogue entry for a policy's fault.
pub(crate) fn problem_type(fault: &Diagnostic) -> catalogue::FindingType {
    if fault.is_awaiting_fetch() {
        catalogue::NOT_ASKED
    } else {
        catalogue::POLICY_UNFIT
    }
}
