//! Layer 3: whether an object's resources are in the served snapshot, and whether that snapshot is the latest.

use gateway_evidence::live::MaybeKnown;
use gateway_findings::catalogue;
use gateway_findings::problem::{LayerResult, Problem};
use gateway_findings::report::{LayerName, ReportedObject, Severity};
use gateway_findings::words::{count, list};
use gateway_xds::table::{ResourceType, XdsResources};
use gateway_xds::{FAILED_CLOSED, FAILED_OPEN, XdsProblem, without_hashes};

use super::delivery::why_unpublished;
use crate::facts::ExplainContext;
use crate::facts::provenance::{GeneratedResources, Provenance};
use crate::root_cause::blame_fleet;

/// The snapshot layer for the resources generated from `subject`.
pub(crate) fn layer(context: &ExplainContext<'_>, subject: &ReportedObject, provenance: &Provenance) -> LayerResult {
    let mut problems = Vec::new();
    let mut summaries = Vec::new();
    for (ir_key, generated) in provenance {
        problems.extend(unpublished_snapshot(context, ir_key, subject));
        blame_fleet(context, subject, ir_key, generated, &mut problems);
        problems.extend(unbuilt_parts(context, ir_key, generated, subject));
        let table = match context.table(ir_key) {
            Ok(table) => table,
            Err(_) if problems.iter().any(|problem| problem.severity == Severity::Error) => continue,
            Err(reason) => return LayerResult::unknown(LayerName::Snapshot, &reason),
        };
        // Any other problem already explains why resources are missing.
        if problems.is_empty() {
            problems.extend(missing_resources(context, ir_key, table, generated, subject));
        }
        summaries.push(format!("{}: {}", table.version(), describe_resources(generated)));
    }

    match problems.iter().find(|problem| problem.severity == Severity::Error) {
        Some(worst) => LayerResult::no(LayerName::Snapshot, worst.cause.clone(), problems),
        None if summaries.is_empty() => LayerResult::unknown(LayerName::Snapshot, "no xDS resources were generated"),
        None => LayerResult {
            problems,
            ..LayerResult::yes(LayerName::Snapshot, summaries.join("; "))
        },
    }
}

/// The problem for those of `generated` that the fleet's `table` lacks.
fn missing_resources(
    context: &ExplainContext<'_>,
    ir_key: &str,
    table: &XdsResources,
    generated: &GeneratedResources,
    subject: &ReportedObject,
) -> Option<Problem> {
    let missing: Vec<String> = generated
        .resources()
        .filter(|(kind, name)| table.of(*kind).get(name).is_none())
        .map(|(kind, name)| format!("{} {}", kind.label(), without_hashes(name)))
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
            .problem(subject.clone(), cause)
            .fix(catalogue::NOT_IN_SNAPSHOT.fix),
    )
}

/// The resources by name, or just their counts if there are many.
fn describe_resources(generated: &GeneratedResources) -> String {
    const MAX_NAMES: usize = 3;
    let names: Vec<String> = generated
        .resources()
        .filter(|(kind, _)| *kind != ResourceType::Listener)
        .map(|(kind, name)| format!("{} {}", kind.label(), without_hashes(name)))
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

/// Why the agent has no snapshot of a fleet, if its first one is invalid or waits for an extension server.
pub(super) fn why_never_published(context: &ExplainContext<'_>, ir_key: &str) -> Option<String> {
    let made = context.outcome.snapshots.get(ir_key)?;
    if made.held_back.is_none() && made.open.is_empty() {
        return None;
    }
    context.table(ir_key).err()
}

/// The problem that the latest translation of a fleet isn't served.
fn unpublished_snapshot(context: &ExplainContext<'_>, ir_key: &str, subject: &ReportedObject) -> Option<Problem> {
    let reason = why_out_of_date(context, ir_key)?;
    let cause = why_never_published(context, ir_key)
        .unwrap_or_else(|| format!("the snapshot of {ir_key} is out of date: {reason}"));
    let problem = catalogue::SNAPSHOT_HELD_BACK
        .problem(subject.clone(), cause)
        .fact("held back", reason)
        .fix(catalogue::SNAPSHOT_HELD_BACK.fix);
    Some(problem)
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

/// Problems for the parts of the IR among `generated` that couldn't be translated to Envoy resources.
fn unbuilt_parts(
    context: &ExplainContext<'_>,
    ir_key: &str,
    generated: &GeneratedResources,
    subject: &ReportedObject,
) -> Vec<Problem> {
    let Some(snapshot) = context.outcome.snapshots.get(ir_key) else {
        return Vec::new();
    };
    snapshot
        .problems
        .iter()
        .filter(|unbuilt| concerns(unbuilt, generated, subject))
        .map(|unbuilt| not_built(subject, unbuilt))
        .collect()
}

/// Whether `unbuilt` is about `subject`, or about one of the resources `generated` from it.
fn concerns(unbuilt: &XdsProblem, generated: &GeneratedResources, subject: &ReportedObject) -> bool {
    // A listener that can't be built has the name of its route configuration, which starts with its Gateway's.
    let mut names = generated.route_configurations.iter().chain(&generated.listeners);
    if names.any(|name| *without_hashes(name) == *unbuilt.object) {
        return true;
    }
    // The failure of an extension server is on that server. `XdsProblem` has the resource only in its message.
    let mut failed = vec![&*unbuilt.object];
    if [FAILED_OPEN, FAILED_CLOSED].contains(&unbuilt.feature) {
        failed.extend(unbuilt.message.split([' ', ':', ',', ';']));
    }
    let is_below = |name: &str| {
        let mut rests = failed.iter().filter_map(|resource| resource.strip_prefix(name));
        rests.any(|rest| rest.is_empty() || rest.starts_with('/'))
    };
    let own_names = [
        subject.key(),
        format!("{}/{}", subject.kind.to_lowercase(), subject.key()),
    ];
    own_names.iter().chain(&generated.clusters).any(|name| is_below(name))
        || generated.routes.contains(&*unbuilt.object)
}

/// The problem for a part of the IR that couldn't be translated.
pub(crate) fn not_built(subject: &ReportedObject, unbuilt: &XdsProblem) -> Problem {
    let definition = catalogue::XDS_NOT_BUILT;
    // Only the failures of an extension server are marked as failing closed or open.
    let severity = match unbuilt.feature {
        FAILED_CLOSED => Severity::Error,
        FAILED_OPEN => Severity::Warning,
        _ => {
            return definition
                .problem(subject.clone(), unbuilt.to_string())
                .fix(definition.fix);
        }
    };
    let problem = definition
        .problem(subject.clone(), unbuilt.message.clone())
        .fix("check why the extension server fails; the agent retries automatically");
    Problem { severity, ..problem }
}
