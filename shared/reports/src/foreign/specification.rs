//! Keeps the part of a layer that Gateway API defines for every controller.

use gateway_findings::catalogue::{self};
use gateway_findings::columns::RuleSource;
use gateway_findings::problem::{EvidenceKind, LayerResult, Problem};
use gateway_findings::report::{LayerCode, LayerName, ReportedObject, Severity, Verdict};

use super::owners::Owner;
use crate::facts::{ExplainContext, value_at};

/// The attachment or IR `layer` of the adopted translation, without what only holds for Envoy Gateway.
pub(super) fn narrow(context: &ExplainContext<'_>, owner: &Owner, mut layer: LayerResult) -> LayerResult {
    let count = layer.problems.len();
    layer.problems.retain(|problem| is_specified(context, problem));
    for problem in &mut layer.problems {
        remove_envoy_behavior(problem);
        // Another controller may not serve the rule in spite of it.
        if std::mem::take(&mut problem.is_tolerated) && problem.is_error() && layer.verdict != Verdict::No {
            layer.verdict = Verdict::No;
            layer.summary.clone_from(&problem.cause);
        }
    }
    let is_ir = layer.name == LayerName::Ir;
    if is_ir {
        layer.evidence.clear();
    }

    let first_error = layer.problems.iter().find(|problem| problem.is_error());
    match (layer.verdict, first_error) {
        (Verdict::No, Some(error)) if is_ir || layer.problems.len() < count => layer.summary = error.cause.clone(),
        (Verdict::No, None) => {
            let why = format!("it has settings that only {} can judge", owner.label);
            return LayerResult {
                problems: layer.problems,
                ..left_to_owner(layer.name, &why)
            };
        }
        (Verdict::Yes, _) if is_ir => "valid by the rules of Gateway API".clone_into(&mut layer.summary),
        _ => {}
    }
    layer
}

/// A layer that only the other controller can decide.
pub(super) fn left_to_owner(name: LayerName, why: &str) -> LayerResult {
    LayerResult {
        code: Some(LayerCode::OtherController),
        ..LayerResult::unknown(name, why)
    }
}

/// Makes the errors of `layer` warnings, except those on its file. It keeps its verdict, which then fails no command.
pub(super) fn demote(layer: &mut LayerResult) {
    for problem in &mut layer.problems {
        if problem.is_error() && problem.columns().rule_source != RuleSource::File {
            problem.severity = Severity::Warning;
        }
    }
    if layer.verdict == Verdict::No && !layer.problems.iter().any(Problem::is_error) {
        layer.code = Some(LayerCode::OtherController);
    }
}

fn is_specified(context: &ExplainContext<'_>, problem: &Problem) -> bool {
    if problem.columns().rule_source == RuleSource::File {
        return true;
    }
    // The copy lacks some items of these lists, so an index may be that of another item.
    if let Some(path) = &problem.path
        && (path.contains(".filters[") || path.contains(".kinds["))
        && differs_in_copy(context, &problem.object, path)
    {
        return false;
    }
    problem.columns().rule_source == RuleSource::GatewayApi
}

/// Whether the adopted translation has another value at `path` of `object` than its author wrote.
pub(super) fn differs_in_copy(context: &ExplainContext<'_>, object: &ReportedObject, path: &str) -> bool {
    let field_in = |context: &ExplainContext<'_>| {
        let stored = context.outcome.resources.get(&object.kind, &object.object_key())?;
        value_at(&stored.manifest().ok()?, path).cloned()
    };
    field_in(context) != context.adopted().and_then(field_in)
}

/// What becomes of the traffic to a backend without ready endpoints depends on the controller.
fn remove_envoy_behavior(problem: &mut Problem) {
    if problem.code == catalogue::NO_READY_ENDPOINTS
        && let Some(backend) = &problem.refers_to
    {
        problem.cause = format!("no endpoint is ready for {backend}");
        problem.evidence.retain(|fact| !EvidenceKind::Share.is_kind_of(fact));
        // A line for several Routes would have its words.
        problem.caused_by = None;
    }
}
