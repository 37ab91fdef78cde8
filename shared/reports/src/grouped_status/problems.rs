//! The problems of a status list, each once, however many objects report it.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use gateway_findings::catalogue::ROUTES_FAIL;
use gateway_findings::report::{LayerName, ReportedObject};

use super::ranking::{FailedRequests, RowRank};
use super::{GroupedStatus, routing_prefix, row_id};
use crate::headline::is_route;
use crate::root_cause::{CauseId, RowCause};
use crate::status::{ObjectState, StatusRow};

/// One problem, and the objects that have it.
#[derive(Debug)]
pub struct DistinctProblem<'s> {
    /// The worst row that reports it.
    pub worst: &'s StatusRow,
    /// The object to look at.
    pub object: &'s ReportedObject,
    /// The cause, in one line.
    pub why: &'s str,
    /// The finding's code.
    pub code: Option<&'s str>,
    /// The Routes that it affects and the objects with the same mistake, apart from `object`.
    pub others: BTreeSet<&'s ReportedObject>,
}

impl<'s> DistinctProblem<'s> {
    fn of_row(row: &'s StatusRow) -> Self {
        Self {
            worst: row,
            object: &row.object,
            why: &row.why,
            code: row.code.as_deref(),
            others: BTreeSet::new(),
        }
    }

    /// The problem of the `rows` with this `cause`. They are in the order of the list.
    fn of_cause(cause: &'s RowCause, rows: &[&'s StatusRow]) -> Option<Self> {
        let worst = rows.iter().copied().min_by_key(|row| row.state)?;
        let routes: Vec<&StatusRow> = rows.iter().copied().filter(|row| is_route(&row.object)).collect();
        let others: BTreeSet<_> = routes.iter().map(|row| &row.object).collect();
        if others.len() > 1 {
            return Some(Self {
                worst,
                object: &cause.id.culprit,
                why: &cause.why,
                code: Some(&cause.id.code),
                others,
            });
        }
        let of_culprit = rows.iter().find(|row| row.object == cause.id.culprit);
        let explaining = of_culprit.or(routes.first()).copied().unwrap_or(worst);
        Some(Self {
            worst,
            others,
            ..Self::of_row(explaining)
        })
    }
}

impl GroupedStatus {
    /// What is broken, has a warning or is unknown. The problem that fails the most requests comes first.
    pub fn distinct_problems(&self) -> Vec<DistinctProblem<'_>> {
        // Causes that read the same are one entry, such as a missing Service that many Routes name.
        let mut merged: BTreeMap<_, DistinctProblem<'_>> = BTreeMap::new();
        for problem in self.problems_by_cause() {
            let key = (problem.worst.state, problem.code, problem.why);
            if let Some(known) = merged.get_mut(&key) {
                known.others.insert(problem.object);
                known.others.extend(problem.others);
            } else {
                merged.insert(key, problem);
            }
        }

        let mut problems: Vec<_> = merged.into_values().collect();
        for problem in &mut problems {
            problem.others.remove(problem.object);
        }
        problems.sort_by_cached_key(|problem| {
            let is_starting = self.is_starting(problem.worst);
            let rank = RowRank::new(problem.worst, self.failed_requests_of(problem), is_starting);
            (is_starting, rank, Reverse(problem.others.len()), problem.object)
        });
        problems
    }

    /// The recent requests that `problem` fails at all its objects; `None` if there are none, or they aren't known.
    pub fn failed_requests_of(&self, problem: &DistinctProblem<'_>) -> Option<FailedRequests> {
        let mut objects = problem.others.clone();
        objects.extend([problem.object, &problem.worst.object]);
        let mut counts = Vec::new();
        for object in objects {
            let prefix = routing_prefix(object);
            let from_first = self.failures.range(prefix.clone()..);
            let of_parents = from_first.take_while(|(key, _)| key.starts_with(&prefix));
            counts.extend(of_parents.map(|(_, counts)| *counts).max_by_key(|counts| counts.failed));
        }
        FailedRequests::sum(counts.into_iter())
    }

    fn problems_by_cause(&self) -> Vec<DistinctProblem<'_>> {
        let mut rows: Vec<&StatusRow> = self.list.items.iter().collect();
        rows.retain(|row| row.state <= ObjectState::Unknown);
        let is_failing_route = |row: &&StatusRow| is_route(&row.object) && row.state <= ObjectState::Warning;
        let failing: Vec<&StatusRow> = self.list.items.iter().filter(is_failing_route).collect();
        let with_traffic = failing.iter().filter(|row| row.layer == Some(LayerName::Warming));
        let their_parents: BTreeSet<&str> = with_traffic.filter_map(|row| row.parent.split(':').next()).collect();
        // A parent that reports that Routes fail only repeats their rows, unless the user may not see those Routes.
        let repeats_a_route = |parent: &ReportedObject| {
            if self.list.hidden.is_empty() || parent.kind == "GatewayClass" {
                !failing.is_empty()
            } else {
                their_parents.contains(parent.key().as_str())
            }
        };
        let routes_fail = Some(ROUTES_FAIL.code());
        // An unknown row has the code of its warning too, but says more than that.
        rows.retain(|row| {
            row.state == ObjectState::Unknown || row.code != routes_fail || !repeats_a_route(&row.object)
        });

        let mut causes = BTreeMap::new();
        for cause in &self.causes {
            causes.insert((&cause.object, cause.parent.as_str()), cause);
        }
        let mut problems = Vec::new();
        let mut groups: BTreeMap<&CauseId, (&RowCause, Vec<&StatusRow>)> = BTreeMap::new();
        for row in rows {
            if let Some(&cause) = causes.get(&row_id(row)) {
                let (_, members) = groups.entry(&cause.id).or_insert((cause, Vec::new()));
                members.push(row);
            } else {
                problems.push(DistinctProblem::of_row(row));
            }
        }
        for (cause, members) in groups.into_values() {
            problems.extend(DistinctProblem::of_cause(cause, &members));
        }
        problems
    }
}
