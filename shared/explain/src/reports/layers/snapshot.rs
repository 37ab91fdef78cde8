//! Layer 3: whether an object's resources are in the served snapshot, and whether that snapshot is the latest.

use gateway_xds::table::ResourceType;
use gateway_xds::{FAILED_CLOSED, FAILED_OPEN, XdsProblem, plain_name};

use crate::reports::facts::ExplainContext;
use crate::reports::facts::evidence::MaybeKnown;
use crate::reports::facts::provenance::{GeneratedResources, Provenance};
use crate::reports::findings as catalogue;
use crate::reports::report::{Finding, Layer, LayerName, ReportedObject, Severity};
use crate::reports::words::{count, list};

/// The snapshot layer for the resources generated from `subject`.
pub(in crate::reports) fn layer(
    context: &ExplainContext<'_>,
    subject: &ReportedObject,
    provenance: &Provenance,
) -> Layer {
    let mut findings = Vec::new();
    let mut summaries = Vec::new();
    for (ir_key, generated) in provenance {
        findings.extend(unpublished_snapshot(context, ir_key, subject));
        findings.extend(problems(context, ir_key, generated, subject));
        let table = match context.table(ir_key) {
            Ok(table) => table,
            Err(reason) => return Layer::unknown(LayerName::Snapshot, &reason),
        };
        let missing: Vec<String> = generated
            .resources()
            .filter(|(kind, name)| table.of(*kind).get(name).is_none())
            .map(|(kind, name)| format!("{} {}", kind.label(), plain_name(name)))
            .collect();
        if !missing.is_empty() && findings.is_empty() {
            let waits = context
                .outcome
                .snapshots
                .get(ir_key)
                .and_then(|snapshot| snapshot.open.first());
            let waits = waits.map_or_else(String::new, |question| {
                format!(
                    ": extension server {} hasn't responded yet for {}",
                    question.server, question.about
                )
            });
            let cause = format!(
                "the snapshot {} of {ir_key} is missing {}{waits}",
                table.version(),
                list(&missing, "and")
            );
            findings.push(
                catalogue::NOT_IN_SNAPSHOT
                    .found(subject.clone(), cause)
                    .fix(catalogue::NOT_IN_SNAPSHOT.fix),
            );
        }
        summaries.push(format!("{}: {}", table.version(), describe_resources(generated)));
    }
    match findings.iter().find(|finding| finding.severity == Severity::Error) {
        None if summaries.is_empty() => Layer::unknown(LayerName::Snapshot, "no xDS resources were generated"),
        None => Layer {
            findings,
            ..Layer::yes(LayerName::Snapshot, summaries.join("; "))
        },
        Some(worst) => Layer::no(LayerName::Snapshot, worst.cause.clone(), findings),
    }
}

/// The resources by name, or just their counts if there are many.
fn describe_resources(generated: &GeneratedResources) -> String {
    const NAMED: usize = 3;
    let named: Vec<String> = generated
        .resources()
        .filter(|(kind, _)| *kind != ResourceType::Listener)
        .map(|(kind, name)| format!("{} {}", kind.label(), plain_name(name)))
        .collect();
    if named.len() <= NAMED {
        return named.join(", ");
    }
    let GeneratedResources {
        listeners,
        route_configurations,
        clusters,
        virtual_hosts: _,
        routes: _,
        counted: _,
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
    let from_agent = context.fleet(ir_key).ok().and_then(|fleet| match &fleet.snapshot {
        MaybeKnown::Is(snapshot) => snapshot.held_back.clone(),
        MaybeKnown::Unknown(_) => None,
    });
    let from_translation = || context.outcome.snapshots.get(ir_key)?.stale_reason();
    let reason = from_agent.or_else(from_translation)?;
    Some(
        catalogue::SNAPSHOT_HELD_BACK
            .found(
                subject.clone(),
                format!("the snapshot of {ir_key} is out of date: {reason}"),
            )
            .fact("held back", reason)
            .fix(catalogue::SNAPSHOT_HELD_BACK.fix),
    )
}

/// Findings for the parts of the IR among `generated` that couldn't be translated to Envoy resources.
fn problems(
    context: &ExplainContext<'_>,
    ir_key: &str,
    generated: &GeneratedResources,
    subject: &ReportedObject,
) -> Vec<Finding> {
    let problems = context
        .outcome
        .snapshots
        .get(ir_key)
        .map(|snapshot| &*snapshot.problems)
        .unwrap_or_default();
    problems
        .iter()
        .filter(|problem| {
            // A listener that can't be built has the name of its route configuration, which starts with its Gateway's.
            let is_called = |name: &String| *plain_name(name) == *problem.object;
            generated
                .route_configurations
                .iter()
                .chain(&generated.listeners)
                .any(is_called)
                || problem
                    .object
                    .strip_prefix(&subject.key())
                    .is_some_and(|rest| rest.starts_with('/'))
                || message_names(&problem.to_string(), generated, subject)
        })
        .map(|problem| not_built(subject, problem))
        .collect()
}

/// The finding for a part of the IR that couldn't be translated.
pub(in crate::reports) fn not_built(subject: &ReportedObject, problem: &XdsProblem) -> Finding {
    let definition = catalogue::XDS_NOT_BUILT;
    let unanswered = |severity| Finding {
        severity,
        ..definition
            .found(subject.clone(), problem.message.clone())
            .fix("check why the extension server fails; the agent retries automatically")
    };
    match problem.feature {
        FAILED_CLOSED => unanswered(Severity::Error),
        FAILED_OPEN => unanswered(Severity::Warning),
        _ => definition
            .found(subject.clone(), problem.to_string())
            .fix(definition.fix),
    }
}

/// Whether a message names one of `generated` or the object itself.
fn message_names(message: &str, generated: &GeneratedResources, subject: &ReportedObject) -> bool {
    message.contains(&format!("{}/{}", subject.kind.to_lowercase(), subject.key()))
        || generated.clusters.iter().any(|name| message.contains(name.as_str()))
}
