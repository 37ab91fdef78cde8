//! The rules of Delta xDS.

use std::collections::BTreeMap;
use std::time::Duration;

use super::super::fake_envoy::{Cluster, Endpoints, FakeEnvoy, Listener, RETENTION, Route, Secret};
use crate::protocol::stream::{ProxyReply, XdsVariant};

fn client() -> FakeEnvoy {
    FakeEnvoy::new(XdsVariant::Delta)
}

const NONE: [&str; 0] = [];

/// An Envoy that connects early waits. An empty response would clear its configuration.
#[test]
fn nothing_is_sent_before_the_first_snapshot() {
    let mut client = client();
    assert_eq!(client.subscribe(Cluster, &[]), NONE);
    assert_eq!(client.subscribe(Endpoints, &["a"]), NONE);
    assert_eq!(
        client.publish(&["cluster a 1", "endpoints a 1"]),
        ["cluster +a", "endpoints +a"]
    );
}

/// The first request for everything is answered even if there is nothing, or Envoy would never start.
#[test]
fn wildcard_subscription_gets_a_response_even_if_it_is_empty() {
    let mut client = client();
    client.publish(&[]);
    assert_eq!(client.subscribe(Cluster, &[]), ["cluster"]);
    assert_eq!(client.ack(Cluster), NONE);
    assert_eq!(client.subscribe(Listener, &["*"]), ["listener"]);
    assert_eq!(client.ack(Listener), NONE);
}

/// An empty list of names is a wildcard only for listeners and clusters.
#[test]
fn no_names_mean_everything_for_listeners_and_clusters_only() {
    let mut client = client();
    client.publish(&[
        "cluster a 1",
        "listener l 1",
        "route r 1",
        "endpoints a 1",
        "secret s 1",
    ]);
    assert_eq!(client.subscribe(Cluster, &[]), ["cluster +a"]);
    client.ack(Cluster);
    assert_eq!(client.subscribe(Listener, &[]), ["listener +l"]);
    for kind in [Route, Endpoints, Secret] {
        assert_eq!(client.subscribe(kind, &[]), NONE);
    }
    assert_eq!(client.subscribe(Secret, &["*"]), ["secret +s"]);
}

/// Responses carry what changed, and nothing that didn't.
#[test]
fn only_changes_are_sent() {
    let mut client = client();
    client.publish(&["cluster a 1", "cluster b 1"]);
    client.subscribe(Cluster, &[]);
    client.ack(Cluster);
    assert_eq!(
        client.publish(&["cluster a 1", "cluster b 2", "cluster c 1"]),
        ["cluster +b +c"]
    );
    client.ack(Cluster);
    assert_eq!(client.publish(&["cluster b 2", "cluster c 1"]), NONE);
    assert_eq!(client.wait(RETENTION), ["cluster -a"]);
    client.ack(Cluster);
    assert_eq!(client.publish(&["cluster b 2", "cluster c 1"]), NONE);
    assert_eq!(client.names_of(Cluster), "b c");
}

/// The stream compares only the latest snapshot with what the proxy has.
#[test]
fn change_reverted_before_it_is_sent_causes_no_response() {
    let mut client = client();
    client.publish(&["endpoints a 1"]);
    client.subscribe(Endpoints, &["a"]);
    client.ack(Endpoints);
    let back = super::super::fake_envoy::table(&["endpoints a 1"]);
    let snapshot = |table| {
        let key = std::sync::Arc::from("k");
        let at = std::time::SystemTime::UNIX_EPOCH;
        std::sync::Arc::new(super::super::cache::ServedSnapshot::new(
            key,
            std::sync::Arc::new(table),
            at,
        ))
    };
    client
        .stream
        .on_snapshot(snapshot(super::super::fake_envoy::table(&["endpoints a 2"])));
    client.stream.on_snapshot(snapshot(back));
    assert_eq!(client.sent(), NONE);
}

/// Resources without a subscription are not sent.
#[test]
fn named_subscriptions_get_their_names() {
    let mut client = client();
    client.publish(&["route r 1", "route s 1"]);
    assert_eq!(client.subscribe(Route, &["r"]), ["route +r"]);
    client.ack(Route);
    assert_eq!(client.publish(&["route r 1", "route s 2"]), NONE);
    assert_eq!(client.change(Route, &["s"], &["r"]), ["route +s"]);
    client.ack(Route);
    assert_eq!(client.publish(&["route r 2", "route s 2"]), NONE);
    assert_eq!(client.publish(&["route r 2", "route s 3"]), ["route +s"]);
}

/// A name that doesn't exist is reported as removed, once, so that the proxy doesn't wait for its timeout. The
/// resource is sent when it is created.
#[test]
fn missing_resource_is_reported_as_removed_and_sent_once_it_exists() {
    let mut client = client();
    client.publish(&["endpoints a 1"]);
    assert_eq!(client.subscribe(Endpoints, &["a", "b"]), ["endpoints +a -b"]);
    assert_eq!(client.ack(Endpoints), NONE);
    assert_eq!(client.publish(&["endpoints a 1", "endpoints b 1"]), ["endpoints +b"]);
}

/// A name that is asked for again is sent again: the proxy may have forgotten it.
#[test]
fn a_repeated_subscription_is_answered_again() {
    let mut client = client();
    client.publish(&["route r 1"]);
    client.subscribe(Route, &["r"]);
    client.ack(Route);
    assert_eq!(client.subscribe(Route, &["r"]), ["route +r"]);
}

/// The proxy can't know whether the wildcard covers the name, so the resource or its removal is sent again.
#[test]
fn name_unsubscribed_under_a_wildcard_is_resent() {
    let mut client = client();
    client.publish(&["cluster a 1"]);
    assert_eq!(client.subscribe(Cluster, &["*", "a", "gone"]), ["cluster +a -gone"]);
    client.ack(Cluster);
    assert_eq!(client.change(Cluster, &[], &["a"]), ["cluster +a"]);
    client.ack(Cluster);
    assert_eq!(client.change(Cluster, &[], &["gone"]), ["cluster -gone"]);
    client.ack(Cluster);
    // Unsubscribing from the wildcard keeps only the named resources.
    assert_eq!(client.change(Cluster, &["a"], &["*"]), ["cluster +a"]);
    client.ack(Cluster);
    assert_eq!(client.publish(&["cluster a 2", "cluster b 1"]), ["cluster +a"]);
}

/// A legacy wildcard (no names) stays when names are added.
#[test]
fn names_are_added_to_a_wildcard() {
    let mut client = client();
    client.publish(&["cluster a 1"]);
    client.subscribe(Cluster, &[]);
    client.ack(Cluster);
    assert_eq!(client.subscribe(Cluster, &["b"]), ["cluster -b"]);
    client.ack(Cluster);
    assert_eq!(
        client.publish(&["cluster a 1", "cluster b 1", "cluster c 1"]),
        ["cluster +b +c"]
    );
}

/// A reconnecting proxy gets a response, with only the changes and removals.
#[test]
fn reconnect_sends_only_what_differs_from_initial_versions() {
    let mut client = client();
    client.publish(&["cluster a 1", "cluster b 1", "endpoints a 1", "endpoints b 1"]);
    client.subscribe(Cluster, &[]);
    client.subscribe(Endpoints, &["a", "b"]);
    client.ack_all();
    assert_eq!(client.reconnect(), ["cluster"]);
    client.ack_all();
    // The proxy is up to date without an ACK.
    let current = client
        .stream
        .published
        .clone()
        .map(|snapshot| snapshot.table.of(Endpoints).version_info());
    assert!(current.is_some() && client.stream.settled(Endpoints) == current);
    assert_eq!(
        client.publish(&["cluster a 1", "cluster b 1", "endpoints a 2", "endpoints b 1"]),
        ["endpoints +a"]
    );
    assert_eq!(client.stream.settled(Endpoints), None);
    client.ack_all();
    assert!(
        client
            .stream
            .settled(Endpoints)
            .is_some_and(|version| Some(version) != current)
    );

    client.stream.published = None;
    assert_eq!(client.reconnect(), NONE);
    let new = ["cluster a 1", "cluster c 1", "endpoints a 2", "endpoints b 2"];
    assert_eq!(client.publish(&new), ["cluster +c", "endpoints +b"]);
    client.ack_all();
    // The drain time begins when the proxy has reported all its resources.
    assert_eq!(client.wait(Duration::from_secs(2)), NONE);
    assert_eq!(client.wait(RETENTION), ["cluster -b"]);
    client.ack_all();
    assert_eq!(client.names_of(Cluster), "a c");
}

/// An initial version that isn't one of our hashes counts as outdated.
#[test]
fn resource_with_an_unknown_initial_version_is_resent() {
    let mut client = client();
    client
        .loaded
        .insert(Cluster, BTreeMap::from([("a".to_owned(), "v7".to_owned())]));
    client.publish(&["cluster a 1"]);
    assert_eq!(client.subscribe(Cluster, &[]), ["cluster +a"]);
}

/// A NACK with an unknown nonce is ignored, but its subscriptions apply.
#[test]
fn stale_nonces_are_ignored() {
    let mut client = client();
    client.publish(&["route r 1", "route s 1"]);
    client.subscribe(Route, &["r"]);
    let event = client.request(Route, &["s"], &[], Some("77".into()), Some("no"));
    assert_eq!(event, Some(ProxyReply::Stale { kind: Route }));
    assert_eq!(client.stream.rejected(Route).count(), 0);
    assert_eq!(client.sent(), ["route +s"]);
}

/// What was rejected isn't sent again until its content changes; the accepted version stays.
#[test]
fn a_rejected_version_is_not_repeated() {
    let mut client = client();
    client.publish(&["route r 1"]);
    client.subscribe(Route, &["r"]);
    client.ack(Route);
    client.publish(&["route r 2"]);
    assert_eq!(client.nack(Route, "bad"), NONE);
    assert_eq!(client.publish(&["route r 2", "route other 1"]), NONE);
    assert_eq!(client.wait(Duration::from_secs(60)), NONE);
    assert_eq!(
        client
            .stream
            .rejected(Route)
            .map(|(name, rejected)| (&**name, &*rejected.text))
            .collect::<Vec<_>>(),
        [("r", "bad")]
    );
    // Reverting to the accepted version sends nothing, and clears the rejection.
    assert_eq!(client.publish(&["route r 1"]), NONE);
    assert_eq!(client.stream.rejected(Route).count(), 0);
    assert_eq!(client.publish(&["route r 3"]), ["route +r"]);
}

/// Envoy applies the clusters that it doesn't name, but reports only those of an accepted response after a reconnect.
#[test]
fn nack_that_names_a_cluster_repeats_the_others_once() {
    let mut client = client();
    client.publish(&["cluster a 1", "cluster b 1", "cluster c 1"]);
    client.subscribe(Cluster, &[]);
    assert_eq!(
        client.nack(Cluster, "Error adding/updating cluster(s) b: bad"),
        ["cluster +a +c"]
    );
    assert_eq!(client.ack(Cluster), NONE);
    assert_eq!(
        client.publish(&["cluster a 1", "cluster b 2", "cluster c 1"]),
        ["cluster +b"]
    );
}

#[test]
fn listener_from_a_rejected_response_is_removed_after_a_reconnect() {
    let mut client = client();
    client.publish(&["listener a 1", "listener b 1"]);
    client.subscribe(Listener, &[]);
    client.nack(Listener, "Error adding/updating listener(s) b: bad");
    client.ack_all();
    assert_eq!(client.reconnect_to(&[]), ["listener -a"]);
}

#[test]
fn listener_that_a_rejected_response_removed_is_restored_after_a_reconnect() {
    let mut client = client();
    client.publish(&["listener a 1"]);
    client.subscribe(Listener, &[]);
    client.ack_all();
    assert_eq!(client.publish(&["listener b 1"]), ["listener +b -a"]);
    assert_eq!(
        client.nack(Listener, "Error adding/updating listener(s) b: bad"),
        ["listener -a"]
    );
    client.ack_all();
    assert_eq!(client.reconnect_to(&["listener a 1"]), ["listener +a"]);
}

const TRUNCATED_NACK: &str = "Error adding/updating listener(s) b: bad...(truncated)";

#[test]
fn cluster_that_a_truncated_nack_omits_is_retained_and_removed_if_it_was_deleted_meanwhile() {
    let mut client = client();
    client.publish(&["cluster a 1", "cluster b 1"]);
    client.subscribe(Cluster, &[]);
    assert_eq!(client.publish(&["cluster b 1"]), NONE);
    assert_eq!(
        client.nack(Cluster, "Error adding/updating cluster(s) b: bad...(truncated)"),
        ["cluster +a"]
    );
    assert_eq!(client.ack(Cluster), NONE);
    assert_eq!(client.wait(RETENTION), ["cluster -a"]);
    assert_eq!(client.ack(Cluster), NONE);
}

#[test]
fn new_listener_that_a_truncated_nack_omits_is_removed_after_its_next_version_is_rejected() {
    let mut client = client();
    client.publish(&["listener a 1", "listener b 1"]);
    client.subscribe(Listener, &[]);
    assert_eq!(client.publish(&["listener a 2", "listener b 1"]), ["listener +a"]);
    assert_eq!(client.nack(Listener, TRUNCATED_NACK), NONE);
    assert_eq!(client.nack(Listener, "Error adding/updating listener(s) a: bad"), NONE);
    assert_eq!(client.publish(&["listener b 1"]), ["listener -a"]);
    assert_eq!(client.ack(Listener), NONE);
}

#[test]
fn listener_that_a_truncated_nack_omits_is_restored_after_its_next_version_is_rejected() {
    let mut client = client();
    client.publish(&["listener a 1"]);
    client.subscribe(Listener, &[]);
    client.ack_all();
    assert_eq!(client.publish(&["listener a 2", "listener b 1"]), ["listener +a +b"]);
    assert_eq!(client.publish(&["listener a 3", "listener b 1"]), ["listener +a"]);
    assert_eq!(client.nack(Listener, TRUNCATED_NACK), NONE);
    assert_eq!(client.nack(Listener, "Error adding/updating listener(s) a: bad"), NONE);
    assert_eq!(client.publish(&["listener a 1", "listener b 1"]), ["listener +a"]);
    assert_eq!(client.ack(Listener), NONE);
}

#[test]
fn repetition_does_not_undo_a_removal_in_a_response_with_a_truncated_nack() {
    let mut client = client();
    client.publish(&["listener a 1", "listener b 1"]);
    client.subscribe(Listener, &[]);
    assert_eq!(client.publish(&["listener b 2", "listener c 1"]), ["listener +b +c -a"]);
    assert_eq!(client.nack(Listener, "Error adding/updating listener(s) b: bad"), NONE);
    assert_eq!(client.nack(Listener, TRUNCATED_NACK), ["listener -a", "listener +c"]);
}

/// If a NACK names no resource, the valid ones still arrive, after a few more responses.
#[test]
fn unnamed_rejected_resource_is_found_by_bisection() {
    let mut client = client();
    client.publish(&["route a 1", "route b 1", "route c 1", "route d 1"]);
    assert_eq!(client.subscribe(Route, &["a", "b", "c", "d"]), ["route +a +b +c +d"]);
    assert_eq!(client.nack(Route, "missing closing )"), ["route +a +b", "route +c +d"]);
    assert_eq!(client.ack(Route), NONE);
    assert_eq!(client.nack(Route, "missing closing )"), ["route +c", "route +d"]);
    assert_eq!(client.nack(Route, "missing closing )"), NONE);
    assert_eq!(client.ack(Route), NONE);
    assert_eq!(client.names_of(Route), "a b d");
    assert_eq!(
        client
            .stream
            .rejected(Route)
            .map(|(name, _)| &**name)
            .collect::<Vec<_>>(),
        ["c"]
    );
}

/// Only the reply to the newer version decides.
#[test]
fn nack_of_a_superseded_version_is_not_recorded() {
    let mut client = client();
    client.publish(&["route r 1"]);
    client.subscribe(Route, &["r"]);
    client.ack(Route);
    client.publish(&["route r 2"]);
    client.publish(&["route r 3"]);
    client.nack(Route, "bad");
    client.ack(Route);
    assert_eq!(client.stream.rejected(Route).count(), 0);
    assert!(client.stream.settled(Route).is_some());
}

/// A later response is not undone by the rejection of an earlier one.
#[test]
fn nack_does_not_revert_a_later_response() {
    let mut client = client();
    client.publish(&["route r 1"]);
    client.subscribe(Route, &["r"]);
    client.ack(Route);
    client.publish(&["route r 2"]);
    assert_eq!(client.publish(&["route r 3"]), ["route +r"]);
    assert_eq!(client.nack(Route, "bad"), NONE);
    assert_eq!(client.ack(Route), NONE);
    assert_eq!(client.publish(&["route r 1"]), ["route +r"]);
}
