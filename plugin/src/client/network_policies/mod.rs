//! Names the NetworkPolicies that keep clients from the proxies, or the proxies from a backend. The agent may not read
//! them, so the plugin does, with the user's permissions.

mod blocks;
mod denials;
mod objects;
mod reading;
mod rules;
mod verdicts;
mod workloads;

use std::cell::{Ref, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant, UNIX_EPOCH};

use gateway_evidence::requests::WINDOW_SECONDS;
use gateway_findings::query::{ExplainKind, ExplainQuery};
use gateway_findings::report::{LayerCode, LayerName, Report, ReportedObject, Verdict};
use gateway_reports::status::{self, ObjectState, StatusRow};
use gateway_trace::report::Trace;

use self::blocks::{BlocksBySubject, TrafficBlock, find_blocks};
use self::objects::SubjectId;
use super::agent::RunningAgent;
use super::queries::Queries as _;
use crate::args::connection::ConnectionFlags;
use crate::cluster::{self, Cluster};

/// How long a command that polls reuses a result.
const REUSE_PERIOD: Duration = Duration::from_secs(10);

/// For how many Gateways, and how many Routes, the agent is asked whether their traffic contradicts a block.
const MAX_WITNESSES: usize = 100;

/// Where NetworkPolicies and recent traffic are read.
pub(super) struct PolicySources<'s> {
    pub(super) connection: &'s ConnectionFlags,
    /// The namespace of the control plane.
    pub(super) control_plane: &'s str,
    pub(super) agent: Option<&'s RunningAgent<'s>>,
}

/// The check of one command, with its latest result.
#[derive(Debug, Default)]
pub(super) struct NetworkPolicyCheck(RefCell<CheckResult>);

#[derive(Debug, Default)]
struct CheckResult {
    at: Option<Instant>,
    subjects: BTreeSet<SubjectId>,
    blocks: BlocksBySubject,
    /// Why there may be further blocks.
    unread: Option<String>,
}

impl NetworkPolicyCheck {
    /// Why the latest check may have missed a policy.
    pub(super) fn why_incomplete(&self) -> Option<String> {
        self.0.borrow().unread.clone()
    }

    pub(super) fn add_to_reports(&self, sources: &PolicySources<'_>, reports: &mut [Report]) {
        let result = self.check(sources, reports.iter().filter_map(subject_of_report).collect());
        for report in reports {
            if let Some(blocks) = subject_of_report(report).and_then(|subject| result.blocks.get(&subject))
                && let Some(layer) = report.layers.last_mut()
            {
                verdicts::add_to_layer(layer, &report.object, blocks);
            }
        }
    }

    pub(super) fn add_to_rows(&self, sources: &PolicySources<'_>, rows: &mut [StatusRow]) {
        let result = self.check(sources, rows.iter().filter_map(subject_of_row).collect());
        if result.blocks.is_empty() {
            return;
        }
        for row in rows.iter_mut() {
            if let Some(blocks) = subject_of_row(row).and_then(|subject| result.blocks.get(&subject)) {
                verdicts::add_to_row(row, blocks);
            }
        }
        status::sort(rows);
    }

    pub(super) fn add_to_trace(&self, sources: &PolicySources<'_>, trace: &mut Trace) {
        if trace.controller.is_some() {
            return;
        }
        let route = trace.winner().and_then(|winner| winner.object.clone());
        let Some(object) = route.or_else(|| trace.gateway.clone()) else {
            return;
        };
        let result = self.check(sources, subject(&object).into_iter().collect());
        if let Some(blocks) = subject(&object).and_then(|subject| result.blocks.get(&subject)) {
            verdicts::add_to_trace(trace, &object, blocks);
        }
    }

    /// A recent result that covers `subjects`. Without subjects, it sends no request.
    fn check(&self, sources: &PolicySources<'_>, subjects: BTreeSet<SubjectId>) -> Ref<'_, CheckResult> {
        let is_covered = {
            let latest = self.0.borrow();
            latest.at.is_some_and(|at| at.elapsed() < REUSE_PERIOD) && subjects.is_subset(&latest.subjects)
        };
        if !is_covered && !subjects.is_empty() {
            self.0.replace(run_check(sources, subjects));
        }
        self.0.borrow()
    }
}

fn run_check(sources: &PolicySources<'_>, subjects: BTreeSet<SubjectId>) -> CheckResult {
    let read = cluster::block_on(async {
        let cluster = Cluster::connect(sources.connection).await?;
        Ok(reading::read_objects(&cluster, sources.control_plane, &subjects).await)
    });
    let (mut blocks, unread) = match read {
        Ok((objects, unread)) => (find_blocks(&objects, &subjects), unread),
        Err(failure) => (BlocksBySubject::new(), Some(failure.short_reason())),
    };
    if let Some(agent) = sources.agent {
        mark_contradicted(agent, &mut blocks);
    }
    CheckResult {
        at: Some(Instant::now()),
        subjects,
        blocks,
        unread,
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
fn subject(object: &ReportedObject) -> Option<SubjectId> {
    let kind = ExplainKind::parse(&object.kind)?;
    let is_checked = matches!(
        kind,
        ExplainKind::Gateway | ExplainKind::ListenerSet | ExplainKind::Route(_)
    );
    is_checked.then(|| (kind, object.object_key()))
}

/// The subject of `report`, if our proxies serve it.
fn subject_of_report(report: &Report) -> Option<SubjectId> {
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

/// The subject of `row`, if a block can change the row.
fn subject_of_row(row: &StatusRow) -> Option<SubjectId> {
    let can_change = match row.state {
        ObjectState::Serving | ObjectState::Unknown => true,
        ObjectState::Broken | ObjectState::Warning => row.layer == Some(LayerName::Warming),
        ObjectState::Valid | ObjectState::Unused | ObjectState::Foreign => false,
    };
    if can_change { subject(&row.object) } else { None }
}

#[cfg(test)]
mod tests;
