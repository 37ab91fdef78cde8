//! Layer 3: whether an object's resources are in the served snapshot, and whether that snapshot is the latest.

use gateway_evidence::live::MaybeKnown;
use gateway_findings::catalogue;
use gateway_findings::report::{Finding, Layer, LayerName, ReportedObject, Severity};
use gateway_findings::words::{count, list};
use gateway_xds::table::{ResourceType, XdsResources};
use gateway_xds::{FAILED_CLOSED, FAILED_OPEN, XdsProblem, plain_name};

use super::delivery::why_unpublished;
use crate::facts::ExplainContext;
use crate::facts::provenance::{GeneratedResources, Provenance};

/// The snapshot layer for the resources generated from `subject`.
pub(crate) fn layer(context: &ExplainContext<'_>, subject: &ReportedObject, provenance: &Provenance) -> Layer {
    let mut findings = Vec::new();
    let mut summaries = Vec::new();
    for (ir_key, generated) in provenance {
        findings.extend(unpublished_snapshot(context, ir_key, subject));
        findings.extend(problems(context, ir_key, generated, subject));
        let table = match context.table(ir_key) {
            Ok(table) => table,
            Err(reason) => return Layer::unknown(LayerName::Snapshot, &reason),
        };
        // Any other finding already explains why resources are missing.
        if findings.is_empty() {
            findings.extend(missing_resources(context, ir_key, table, generated, subject));
        }
        summaries.push(format!("{}: {}", table.version(), describe_resources(generated)));
    }

    match findings.iter().find(|finding| finding.severity == Severity::Error) {
        Some(worst) => Layer::no(LayerName::Snapshot, worst.cause.clone(), findings),
        None if summaries.is_empty() => Layer::unknown(LayerName::Snapshot, "no xDS resources were generated"),
        None => Layer {
            findings,
            ..Layer::yes(LayerName::Snapshot, summaries.join("; "))
        },
    }
}

/// The finding for those of `generated` that the fleet's `table` lacks.
fn missing_resources(
    context: &ExplainContext<'_>,
    ir_key: &str,
    table: &XdsResources,
    generated: &GeneratedResources,
    subject: &ReportedObject,
) -> Option<Finding> {
    let missing: Vec<String> = generated
        .resources()
        .filter(|(kind, name)| table.of(*kind).get(name).is_none())
        .map(|(kind, name)| format!("{} {}", kind.label(), plain_name(name)))
        .collect();
    if missing.is_empty() {
        return None;
    }

    let mut cause = format!(
        "the snapshot {} of {ir_key} is missing {}",
        table.version(),
        list(&missing, "and")
    );
    if let Some(reason) = why_unpublished(context, ir_key) {
        cause = format!("{cause}: {reason}");
    }
    Some(
        catalogue::NOT_IN_SNAPSHOT
            .found(subject.clone(), cause)
            .fix(catalogue::NOT_IN_SNAPSHOT.fix),
    )
}

/// The resources by name, or just their counts if there are many.
fn describe_resources(generated: &GeneratedResources) -> String {
    const MAX_NAMES: usize = 3;
    let names: Vec<String> = generated
        .resources()
        .filter(|(kind, _)| *kind != ResourceType::Listener)
        .map(|(kind, name)| format!("{} {}", kind.label(), plain_name(name)))
        .collect();
    if names.len() <= MAX_NAMES {
        return names.join(", ");
    }
    let GeneratedResources {
        listeners,
        route_configurations,
        clusters,
        virtual_hosts: _,
        routes: _,
        counted: _,
        rule: _,
    } = generated;
    format!(
        "{}, {}, {}",
        count(listeners.len(), "listener"),
        count(route_configurations.len(), "route configuration"),
        count(clusters.len(), "cluster")
    )
}

/// The finding that a fleet is still served an earlier snapshot.
fn unpublished_snapshot(context: &ExplainContext<'_>, ir_key: &str, subject: &ReportedObject) -> Option<Finding> {
    let reason = why_out_of_date(context, ir_key)?;
    let finding = catalogue::SNAPSHOT_HELD_BACK
        .found(
            subject.clone(),
            format!("the snapshot of {ir_key} is out of date: {reason}"),
        )
        .fact("held back", reason)
        .fix(catalogue::SNAPSHOT_HELD_BACK.fix);
    Some(finding)
}

/// Why a fleet's snapshot isn't the latest: the agent's reason, or else the translation's.
fn why_out_of_date(context: &ExplainContext<'_>, ir_key: &str) -> Option<String> {
    if let Ok(fleet) = context.fleet(ir_key)
        && let MaybeKnown::Is(snapshot) = &fleet.snapshot
        && let Some(reason) = &snapshot.held_back
    {
        return Some(reason.clone());
    }
    context.outcome.snapshots.get(ir_key)?.stale_reason()
}

/// Findings for the parts of the IR among `generated` that couldn't be translated to Envoy resources.
fn problems(
    context: &ExplainContext<'_>,
    ir_key: &str,
    generated: &GeneratedResources,
    subject: &ReportedObject,
) -> Vec<Finding> {
    let Some(snapshot) = context.outcome.snapshots.get(ir_key) else {
        return Vec::new();
    };
    snapshot
        .problems
        .iter()
        .filter(|problem| concerns(problem, generated, subject))
        .map(|problem| not_built(subject, problem))
        .collect()
}

/// Whether `problem` is about `subject`, or about one of the resources `generated` from it.
fn concerns(problem: &XdsProblem, generated: &GeneratedResources, subject: &ReportedObject) -> bool {
    // A listener that can't be built has the name of its route configuration, which starts with its Gateway's.
    let mut names = generated.route_configurations.iter().chain(&generated.listeners);
    if names.any(|name| *plain_name(name) == *problem.object) {
        return true;
    }
    let after_subject = problem.object.strip_prefix(&subject.key());
    if after_subject.is_some_and(|rest| rest.starts_with('/')) {
        return true;
    }
    message_names(&problem.to_string(), generated, subject)
}

/// The finding for a part of the IR that couldn't be translated.
pub(crate) fn not_built(subject: &ReportedObject, problem: &XdsProblem) -> Finding {
    let definition = catalogue::XDS_NOT_BUILT;
    // Only the failures of an extension server are marked as failing closed or open.
    let severity = match problem.feature {
        FAILED_CLOSED => Severity::Error,
        FAILED_OPEN => Severity::Warning,
        _ => {
            return definition
                .found(subject.clone(), problem.to_string())
                .fix(definition.fix);
        }
    };
    let finding = definition
        .found(subject.clone(), problem.message.clone())
        .fix("check why the extension server fails; the agent retries automatically");
    Finding { severity, ..finding }
}

/// Whether a message names one of `generated` or the object itself.
fn message_names(message: &str, generated: &GeneratedResources, subject: &ReportedObject) -> bool {
    message.contains(&format!("{}/{}", subject.kind.to_lowercase(), subject.key()))
        || generated.clusters.iter().any(|name| message.contains(name.as_str()))
}
