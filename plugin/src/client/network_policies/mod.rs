//! Names the NetworkPolicies that keep clients from the proxies, or the proxies from a backend. The agent may not read
//! them, so the plugin does, with the user's permissions.

mod blocks;
pub(crate) mod control_plane;
mod denials;
mod objects;
mod reading;
mod rules;
mod verdicts;
mod workloads;

use std::collections::{BTreeMap, BTreeSet};
use std::time::UNIX_EPOCH;

use gateway_evidence::requests::WINDOW_SECONDS;
use gateway_findings::query::{ExplainKind, ExplainQuery};
use gateway_findings::report::{LayerCode, LayerName, Report, ReportedObject, Verdict};

use gateway_trace::report::Trace;

pub(super) use self::blocks::{BlockedHop, TrafficBlock};
use self::blocks::{BlocksBySubject, find_blocks};
pub(super) use self::objects::SubjectId;
pub(super) use self::verdicts::{add_to_layer, add_to_trace, is_symptom};
use super::agent::RunningAgent;
use super::queries::Queries as _;
use crate::args::connection::ConnectionFlags;
use crate::cluster::{self, Cluster};

/// For how many Gateways, and how many Routes, the agent is asked whether their traffic contradicts a block.
const MAX_WITNESSES: usize = 100;

/// What NetworkPolicies do to the traffic of some objects.
#[derive(Debug, Default)]
pub(super) struct NetworkPolicyCheck {
    pub(super) blocks: BlocksBySubject,
    /// Why there may be further blocks.
    pub(super) unread: Option<String>,
}

impl NetworkPolicyCheck {
    /// Checks `subjects`. `control_plane` is the namespace of the control plane, and `agent` knows their recent traffic.
    pub(super) fn run(
        connection: &ConnectionFlags,
        control_plane: &str,
        agent: Option<&RunningAgent<'_>>,
        subjects: &BTreeSet<SubjectId>,
    ) -> Self {
        let read = cluster::block_on(async {
            let cluster = Cluster::connect(connection).await?;
            Ok(reading::read_objects(&cluster, control_plane, subjects).await)
        });
        let (mut blocks, unread) = match read {
            Ok((objects, unread)) => (find_blocks(&objects, subjects), unread),
            Err(failure) => (BlocksBySubject::new(), Some(failure.short_reason())),
        };
        if let Some(agent) = agent {
            mark_contradicted(agent, &mut blocks);
        }
        Self { blocks, unread }
    }

    pub(super) fn blocks_of(&self, object: &ReportedObject) -> &[TrafficBlock] {
        let blocks = subject(object).and_then(|subject| self.blocks.get(&subject));
        blocks.map(Vec::as_slice).unwrap_or_default()
    }
}

/// Marks the blocks that recent traffic has passed.
fn mark_contradicted(agent: &RunningAgent<'_>, blocks: &mut BlocksBySubject) {
    // A clock before 1970 counts as 1970.
    let now = UNIX_EPOCH.elapsed().unwrap_or_default().as_secs();
    let window_start = now.saturating_sub(WINDOW_SECONDS).cast_signed();
    let mut testable: Vec<&mut TrafficBlock> = blocks.values_mut().flatten().collect();
    // The counts may be from before a newer policy.
    testable.retain(|block| block.denial.changed.is_none_or(|changed| changed < window_start));

    let witnesses: BTreeSet<SubjectId> = testable.iter().filter_map(|block| block.witness.clone()).collect();
    let (routes, parents): (Vec<SubjectId>, Vec<SubjectId>) =
        witnesses.into_iter().partition(|(kind, _)| kind.route().is_some());
    let mut reports = BTreeMap::new();
    for mut group in [routes, parents] {
        group.truncate(MAX_WITNESSES);
        let mut questions = Vec::new();
        for (kind, key) in group.iter().cloned() {
            questions.push(ExplainQuery { kind, key, all: true });
        }
        // If the counts can't be read, nothing contradicts the policies and their warnings stay.
        if !questions.is_empty()
            && let Ok(answers) = agent.explain(&questions)
        {
            reports.extend(group.into_iter().zip(answers));
        }
    }

    for block in testable {
        if let Some(report) = block.witness.as_ref().and_then(|witness| reports.get(witness)) {
            block.is_contradicted = verdicts::has_passed(block, report);
        }
    }
}

/// `object`, if it is of a kind whose traffic is checked.
pub(super) fn subject(object: &ReportedObject) -> Option<SubjectId> {
    let kind = ExplainKind::parse(&object.kind)?;
    let is_checked = matches!(
        kind,
        ExplainKind::Gateway | ExplainKind::ListenerSet | ExplainKind::Route(_)
    );
    is_checked.then(|| (kind, object.object_key()))
}

/// The subject of `report`, if our proxies serve it.
pub(super) fn subject_of_report(report: &Report) -> Option<SubjectId> {
    let traffic = report.layers.last()?;
    let is_reached = traffic.name == LayerName::Warming && traffic.verdict != Verdict::NotReached;
    let is_theirs = report
        .layers
        .iter()
        .any(|layer| layer.has_code(LayerCode::OtherController));
    if !is_reached || is_theirs {
        return None;
    }
    subject(&report.object)
}

/// The Route that `trace` passes, or else its Gateway, if our proxies serve it.
pub(super) fn object_of_trace(trace: &Trace) -> Option<&ReportedObject> {
    if trace.controller.is_some() {
        return None;
    }
    let route = trace.winner().and_then(|winner| winner.object.as_ref());
    route.or(trace.gateway.as_ref())
}

#[cfg(test)]
mod tests;
