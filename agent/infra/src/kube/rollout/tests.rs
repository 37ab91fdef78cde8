//! Tests of when a rollout is reported as stuck.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Instant;

use gateway_api::status::live::{LiveFleet, LiveFleets, LiveWorkload};
use gateway_api::status::rollout::{FailureReason, RolloutFailure};
use gateway_infra::object::InfraKind;
use gateway_infra::rollout::UnfinishedWorkload;
use serde_json::json;

use super::{Lookup, LookupResult, MAX_LOOKUPS, ROUND, Rollouts};
use crate::kube::fleet_status::Unfinished;

fn unfinished(fleets: usize, generation: i64) -> BTreeMap<Arc<str>, Unfinished> {
    let spec = json!({"replicas": 1, "selector": {"matchLabels": {"a": "b"}}});
    let object = json!({"spec": spec, "status": {"observedGeneration": generation}});
    let progress = Arc::new(UnfinishedWorkload::read(InfraKind::Deployment, "a", generation, &object).unwrap());
    let workload = Unfinished {
        namespace: "n".into(),
        uid: "u".into(),
        generation,
        progress,
    };
    (0..fleets)
        .map(|number| (number.to_string().into(), workload.clone()))
        .collect()
}

fn live(available: i32) -> Option<LiveFleets> {
    let workload = Some(LiveWorkload {
        desired: 1,
        existing: 1,
        available,
    });
    Some(
        [(
            "0".into(),
            LiveFleet {
                workload,
                ..LiveFleet::default()
            },
        )]
        .into(),
    )
}

fn complete(lookup: Lookup, failure: Option<RolloutFailure>) -> LookupResult {
    LookupResult {
        lookup,
        failure,
        is_complete: true,
    }
}

/// Finishes the next lookup with this result.
fn finish_lookup(rollouts: &mut Rollouts, failure: Option<RolloutFailure>, is_complete: bool) {
    let now = rollouts.wake_at().unwrap();
    let lookup = rollouts.next(now).remove(0);
    let result = LookupResult {
        lookup,
        failure,
        is_complete,
    };
    rollouts.done(result, now);
}

fn published(rollouts: &mut Rollouts) -> Option<RolloutFailure> {
    rollouts.changed_status().unwrap()["0"].rollout.clone()
}

#[test]
fn failure_is_published_until_the_workload_changes_and_a_late_result_is_dropped() {
    let mut rollouts = Rollouts::default();
    let now = Instant::now();
    let failure = Some(RolloutFailure::new(FailureReason::ImagePull, "no image"));
    rollouts.observe(live(0), unfinished(1, 1), BTreeMap::new(), now);
    let lookup = rollouts.next(now).remove(0);
    rollouts.done(complete(lookup, failure.clone()), now);
    assert_eq!(published(&mut rollouts), failure);
    assert_eq!(rollouts.changed_status(), None);

    let late = rollouts.next(now + ROUND).remove(0);
    rollouts.observe(None, unfinished(1, 2), BTreeMap::new(), now + ROUND);
    rollouts.done(complete(late, failure), now + ROUND);
    assert_eq!(published(&mut rollouts), None);
    rollouts.observe(None, BTreeMap::new(), BTreeMap::new(), now + ROUND);
    assert_eq!(rollouts.wake_at(), None);
}

#[test]
fn lookup_with_a_failed_list_keeps_the_known_cause() {
    let mut rollouts = Rollouts::default();
    let known = Some(RolloutFailure::new(FailureReason::ImagePull, "no image"));
    rollouts.observe(live(0), unfinished(1, 1), BTreeMap::new(), Instant::now());
    finish_lookup(&mut rollouts, known.clone(), true);
    assert_eq!(published(&mut rollouts), known);

    for failure in [None, Some(RolloutFailure::new(FailureReason::Other, "unknown"))] {
        finish_lookup(&mut rollouts, failure, false);
        assert_eq!(rollouts.changed_status(), None);
    }

    finish_lookup(&mut rollouts, None, true);
    assert_eq!(published(&mut rollouts), None);
}

#[test]
fn lookup_with_a_failed_list_is_published_while_no_cause_is_known() {
    let mut rollouts = Rollouts::default();
    rollouts.observe(live(0), unfinished(1, 1), BTreeMap::new(), Instant::now());
    for reason in [FailureReason::Other, FailureReason::Quota] {
        let failure = Some(RolloutFailure::new(reason, "from the workload"));
        finish_lookup(&mut rollouts, failure.clone(), false);
        assert_eq!(published(&mut rollouts), failure);
    }
}

#[test]
fn lookups_of_many_workloads_are_spread_over_rounds() {
    let mut rollouts = Rollouts::default();
    let now = Instant::now();
    rollouts.observe(None, unfinished(MAX_LOOKUPS + 1, 1), BTreeMap::new(), now);
    assert_eq!(
        [now, now, now + ROUND].map(|at| rollouts.next(at).len()),
        [MAX_LOOKUPS, 0, 1]
    );
}

#[test]
fn refused_change_is_a_stuck_rollout_while_earlier_proxies_serve() {
    let mut rollouts = Rollouts::default();
    for (available, reason) in [(1, Some(FailureReason::NotApplied)), (0, None)] {
        rollouts.observe(
            live(available),
            BTreeMap::new(),
            [("0".into(), "invalid".to_owned())].into(),
            Instant::now(),
        );
        assert_eq!(
            published(&mut rollouts)
                .filter(|failure| failure.stuck.is_some())
                .map(|failure| failure.reason),
            reason
        );
    }
}
