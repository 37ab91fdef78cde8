//! A route with a new global rate limit waits for the rate limit service. Endpoints don't wait with it.

use std::sync::Arc;
use std::time::SystemTime;

use futures::FutureExt as _;
use tokio_util::sync::CancellationToken;

use super::pace::real_table;
use crate::cache::ServedSnapshot;
use crate::rate_limit_wait::RateLimitWait;

/// A snapshot with these versions of its route and its endpoints.
fn snapshot(route: u8, endpoints: u8, wait: Option<&CancellationToken>) -> Arc<ServedSnapshot> {
    let table = real_table(&[
        "cluster c 1",
        &format!("endpoints c {endpoints}"),
        &format!("route r {route} c"),
    ]);
    let mut snapshot = ServedSnapshot::new(Arc::from("edge"), Arc::new(table), SystemTime::UNIX_EPOCH);
    snapshot.rate_limit_wait = wait.cloned();
    Arc::new(snapshot)
}

#[track_caller]
fn assert_versions(passed: Option<Arc<ServedSnapshot>>, route: u8, endpoints: u8) {
    assert_eq!(passed.unwrap().table, snapshot(route, endpoints, None).table);
}

#[test]
fn route_waits_for_its_rules_and_endpoints_go_ahead() {
    let mut stream = RateLimitWait::default();
    assert_versions(stream.on_snapshot(snapshot(0, 0, None)), 0, 0);
    let wait = CancellationToken::new();
    assert!(stream.on_snapshot(snapshot(1, 0, Some(&wait))).is_none());
    assert_versions(stream.on_snapshot(snapshot(1, 1, Some(&wait))), 0, 1);
    assert!(stream.ended().now_or_never().is_none());

    wait.cancel();
    assert!(stream.ended().now_or_never().is_some());
    assert_versions(stream.advance(), 1, 1);
    assert!(stream.ended().now_or_never().is_none());
}

#[test]
fn first_snapshot_of_a_new_proxy_waits_too() {
    let mut stream = RateLimitWait::default();
    let wait = CancellationToken::new();
    assert!(stream.on_snapshot(snapshot(1, 0, Some(&wait))).is_none());
    wait.cancel();
    assert_versions(stream.advance(), 1, 0);
}

#[test]
fn later_rule_does_not_delay_an_earlier_one_and_endpoints_never_go_back() {
    let mut stream = RateLimitWait::default();
    stream.on_snapshot(snapshot(0, 0, None));
    let first = CancellationToken::new();
    let second = CancellationToken::new();
    stream.on_snapshot(snapshot(1, 0, Some(&first)));
    assert_versions(stream.on_snapshot(snapshot(2, 1, Some(&second))), 0, 1);

    first.cancel();
    assert_versions(stream.advance(), 1, 1);
    assert!(stream.ended().now_or_never().is_none());
    second.cancel();
    assert_versions(stream.advance(), 2, 1);
}
