//! A proxy keeps what its requests and draining connections can still use, and nothing else.

use std::time::Duration;

use super::super::fake_envoy::{Cluster, Endpoints, FakeEnvoy, HOLD_LIMIT, Listener, RETENTION, Route, Secret, table};
use super::ordering::settled;
use crate::protocol::metadata::DRAIN_MARGIN;
use crate::protocol::retention::SPARE_CLUSTERS;
use crate::protocol::stream::{XdsStream, XdsVariant};

const NONE: [&str; 0] = [];
const A: &str = "c~~00000000000a";
const B: &str = "c~~00000000000b";

/// A listener with the route configuration `routes`, which sends to `cluster`.
fn version(routes: &str, cluster: &str) -> [String; 4] {
    [
        format!("cluster {cluster} {cluster}"),
        format!("endpoints {cluster} {cluster}"),
        format!("listener l {routes}"),
        format!("route {routes} {cluster}"),
    ]
}

fn lines(version: &[String; 4]) -> [&str; 4] {
    version.each_ref().map(String::as_str)
}

fn running() -> FakeEnvoy {
    settled(XdsVariant::Delta, &lines(&version("r~1", A)))
}

/// Publishes a version, and lets the proxy apply it. Its old listener keeps draining.
fn switch(proxy: &mut FakeEnvoy, routes: &str, cluster: &str) {
    proxy.publish(&lines(&version(routes, cluster)));
    proxy.subscribe(Endpoints, &[cluster]);
    proxy.ack_all();
    proxy.subscribe(Route, &[routes]);
    proxy.ack_all();
}

#[test]
fn proxy_with_a_draining_cluster_is_up_to_date() {
    let mut proxy = running();
    switch(&mut proxy, "r~1", B);
    assert_eq!(proxy.names_of(Cluster), format!("{A} {B}"));
    for kind in [Cluster, Endpoints] {
        let wanted = table(&lines(&version("r~1", B))).of(kind).version_info();
        assert_eq!(proxy.stream.settled(kind), Some(wanted));
    }
    assert_eq!(proxy.stream.next_deadline(), Some(proxy.now + RETENTION));
}

#[test]
fn cluster_outlasts_the_drain_time_while_an_old_listener_has_it() {
    let mut proxy = running();
    switch(&mut proxy, "r~2", B);
    assert_eq!(proxy.wait(RETENTION * 5), NONE);
    assert_eq!(proxy.stream.next_deadline(), None);
    assert_eq!(proxy.change(Route, &[], &["r~1"]), [format!("cluster -{A}")]);
}

#[test]
fn burst_keeps_a_bounded_number_of_clusters_and_those_of_draining_listeners() {
    let mut proxy = running();
    for edit in 0..SPARE_CLUSTERS + 50 {
        switch(&mut proxy, "r~2", &format!("c~~f{edit:011}"));
        proxy.wait(Duration::from_millis(1));
    }
    proxy.wait(DRAIN_MARGIN);
    proxy.ack_all();
    // Beside the spare ones: the current one, one for it, and that of the old listener.
    assert_eq!(proxy.loaded[&Cluster].len(), SPARE_CLUSTERS + 3);
    assert!(proxy.loaded[&Cluster].contains_key(A));
}

#[test]
fn undone_listener_waits_for_its_routes_also_after_a_reconnect() {
    for reconnects in [false, true] {
        let mut proxy = running();
        switch(&mut proxy, "r~2", B);
        let undone = version("r~1", B);
        if reconnects {
            assert_eq!(proxy.reconnect_to(&lines(&undone)), ["cluster", "route +r~1"]);
        } else {
            assert_eq!(proxy.publish(&lines(&undone)), ["route +r~1"]);
        }
        assert_eq!(proxy.ack(Route), ["listener +l"]);
    }
}

#[test]
fn listener_that_changes_to_routes_with_its_own_name_waits_for_them() {
    let mut proxy = settled(XdsVariant::Delta, &["listener l l l~1", "route l~1 1"]);
    proxy.subscribe(Route, &["l"]);
    proxy.ack_all();
    assert_eq!(proxy.publish(&["listener l l l", "route l 1"]), ["route +l"]);
    assert_eq!(proxy.ack(Route), ["listener +l"]);
}

#[test]
fn undone_listener_is_not_sent_while_its_routes_are_rejected() {
    let mut proxy = running();
    switch(&mut proxy, "r~2", B);
    proxy.publish(&lines(&version("r~1", B)));
    assert_eq!(proxy.nack(Route, "bad"), NONE);
    assert_eq!(proxy.wait(HOLD_LIMIT * 2), NONE);
}

#[test]
fn cluster_of_routes_that_an_undo_returns_to_stays_for_the_drain_time_after_their_update() {
    const C: &str = "c~~00000000000c";
    for lag in [Duration::ZERO, RETENTION] {
        let mut proxy = running();
        switch(&mut proxy, "r~2", B);
        proxy.wait(RETENTION - Duration::from_secs(1));

        // The first listener may still serve `r~1`, whose update waits for its new cluster.
        proxy.publish(&lines(&version("r~1", C)));
        assert_eq!(proxy.wait(lag), NONE);
        proxy.subscribe(Endpoints, &[C]);
        proxy.ack_all();
        assert_eq!(proxy.wait(RETENTION - Duration::from_secs(1)), NONE);
        assert_eq!(proxy.wait(Duration::from_secs(1)), [format!("cluster -{A}")]);
    }
}

#[test]
fn lagging_proxy_gets_the_endpoints_and_secrets_of_a_cluster_that_has_left_the_snapshot() {
    let mut proxy = running();
    let with_secret = version("r~1", B);
    proxy.publish(&[&lines(&with_secret)[..], &["secret s 1", "secret unused 1"]].concat());
    proxy.publish(&lines(&version("r~1", A)));
    proxy.wait(RETENTION * 2);
    assert_eq!(proxy.subscribe(Endpoints, &[B]), [format!("endpoints +{B}")]);
    assert_eq!(proxy.subscribe(Secret, &["s"]), ["secret +s"]);

    proxy.ack_all();
    proxy.wait(DRAIN_MARGIN);
    assert_eq!(proxy.subscribe(Secret, &["unused"]), ["secret -unused"]);
}

#[test]
fn rejected_replacement_of_a_cluster_leaves_the_old_routes_and_cluster() {
    let mut proxy = running();
    proxy.publish(&lines(&version("r~1", B)));
    assert_eq!(proxy.nack(Cluster, "bad"), NONE);
    assert_eq!(proxy.wait(RETENTION * 5), NONE);
    assert_eq!(proxy.publish(&lines(&version("r~1", A))), NONE);
    assert!(!proxy.stream.is_rejecting(Cluster));
}

#[test]
fn replacement_of_a_cluster_with_rejected_endpoints_leaves_the_old_routes() {
    let mut proxy = running();
    proxy.publish(&lines(&version("r~1", B)));
    proxy.subscribe(Endpoints, &[B]);
    assert_eq!(proxy.ack(Cluster), NONE);
    assert_eq!(proxy.nack(Endpoints, "malformed"), NONE);
    assert_eq!(proxy.wait(RETENTION * 5), NONE);
    let reason = format!("the proxy rejected the endpoints of cluster {B}");
    assert_eq!(proxy.held(), [format!("route configuration +r~1: {reason}")]);

    let mut corrected = version("r~1", B);
    corrected[1] = format!("endpoints {B} corrected");
    assert_eq!(proxy.publish(&lines(&corrected)), [format!("endpoints +{B}")]);
    assert_eq!(proxy.ack(Endpoints), ["route +r~1"]);
}

#[test]
fn cluster_that_is_rebuilt_in_place_gets_its_accepted_endpoints_before_new_ones() {
    let mut proxy = running();
    let accepted = proxy.loaded[&Endpoints].clone();
    let mut changed = version("r~1", A);
    changed[0] = format!("cluster {A} {A} metadata");
    changed[1] = format!("endpoints {A} malformed");
    let sent = [
        format!("cluster +{A}"),
        format!("endpoints +{A}"),
        format!("endpoints +{A}"),
    ];
    assert_eq!(proxy.publish(&lines(&changed)), sent);

    assert_eq!(proxy.ack(Endpoints), NONE);
    assert_eq!(proxy.loaded[&Endpoints], accepted);
    assert_eq!(proxy.nack(Endpoints, "malformed"), NONE);
    assert!(proxy.stream.is_rejecting(Endpoints));
}

#[test]
fn routes_wait_beyond_the_limit_until_a_replacement_has_its_endpoints() {
    let mut proxy = running();
    proxy.publish(&lines(&version("r~1", B)));
    assert_eq!(proxy.wait(HOLD_LIMIT * 2), NONE);
    proxy.subscribe(Endpoints, &[B]);
    assert_eq!(proxy.ack(Endpoints), ["route +r~1"]);
}

#[test]
fn reconnected_proxy_gets_no_routes_before_it_has_asked_for_clusters() {
    let mut proxy = running();
    proxy.stream = XdsStream::new(proxy.stream.options);
    proxy.publish(&lines(&version("r~1", B)));
    assert_eq!(proxy.subscribe(Route, &["r~1"]), NONE);
    assert_eq!(proxy.subscribe(Cluster, &[]), [format!("cluster +{B}")]);
    assert_eq!(proxy.subscribe(Endpoints, &[B]), [format!("endpoints +{B}")]);
    assert_eq!(proxy.ack(Endpoints), NONE);
    assert_eq!(proxy.ack(Cluster), ["route +r~1"]);
    assert_eq!(proxy.subscribe(Listener, &[]), ["listener"]);
}

#[test]
fn reconnected_proxy_gets_no_routes_to_a_cluster_that_it_has_before_it_has_reported_its_endpoints() {
    let mut proxy = running();
    switch(&mut proxy, "r~1", B);
    proxy.stream = XdsStream::new(proxy.stream.options);
    proxy.publish(&lines(&version("r~1", A)));
    proxy.subscribe(Cluster, &[]);
    proxy.ack_all();
    assert_eq!(proxy.subscribe(Route, &["r~1"]), NONE);

    let mut sent = proxy.subscribe(Endpoints, &[A, B]);
    sent.extend(proxy.ack_all());
    assert!(sent.contains(&"route +r~1".to_owned()), "{sent:?}");
}

#[test]
fn draining_routes_from_an_earlier_stream_keep_its_cluster_but_not_a_later_one() {
    // The proxy got `r~1` and cluster A on its first stream. The second stream learns only their names and versions.
    let mut proxy = running();
    proxy.reconnect_to(&lines(&version("r~2", B)));

    // The listener with `r~1` begins to drain. Cluster B is new on the second stream, so `r~1` can't refer to it.
    switch(&mut proxy, "r~2", B);
    proxy.wait(HOLD_LIMIT);

    // Now no current route uses A or B.
    switch(&mut proxy, "r~2", "other");
    assert_eq!(proxy.wait(RETENTION), [format!("cluster -{B}")]);
    assert!(proxy.loaded[&Cluster].contains_key(A));
}
