//! Make before break, in both xDS variants.

use std::time::Duration;

use super::super::fake_envoy::{Cluster, Endpoints, FakeEnvoy, HOLD_LIMIT, Listener, RETENTION, Route, Secret};
use crate::protocol::stream::XdsVariant;

const NONE: [&str; 0] = [];
const BEFORE: [&str; 4] = ["cluster a 1", "endpoints a 1", "listener l 1", "route r 1 a"];
const AFTER: [&str; 4] = ["cluster b 1", "endpoints b 1", "listener l 1", "route r 1 b"];

/// A client that has subscribed to and ACKed everything in `lines`, in Envoy's order.
pub(super) fn settled(variant: XdsVariant, lines: &[&str]) -> FakeEnvoy {
    let mut client = FakeEnvoy::new(variant);
    client.publish(lines);
    client.subscribe(Cluster, &[]);
    client.ack(Cluster);
    let names = |kind: &str| -> Vec<String> {
        lines
            .iter()
            .filter_map(|line| line.strip_prefix(kind)?.split(' ').nth(1))
            .map(str::to_owned)
            .collect()
    };
    for (kind, word) in [(Endpoints, "endpoints"), (Route, "route")] {
        let names = names(word);
        client.subscribe(kind, &names.iter().map(String::as_str).collect::<Vec<_>>());
        client.ack(kind);
    }
    client.subscribe(Listener, &[]);
    client.ack(Listener);
    assert_eq!(client.sent(), NONE);
    client
}

/// New cluster, its endpoints at once, the acknowledgement, then the route, and the removal after the drain time.
#[test]
fn backend_switch_sends_cluster_then_route_then_removal() {
    let mut client = settled(XdsVariant::Delta, &BEFORE);
    assert_eq!(client.publish(&AFTER), ["cluster +b"]);
    assert_eq!(client.subscribe(Endpoints, &["b"]), ["endpoints +b"]);
    assert_eq!(client.ack(Endpoints), NONE);
    assert_eq!(
        client.held(),
        ["route configuration +r: cluster b is not acknowledged yet",]
    );
    assert_eq!(client.ack(Cluster), ["route +r"]);
    assert_eq!(client.ack(Route), NONE);
    assert_eq!(client.wait(RETENTION), ["cluster -a"]);
    assert_eq!(client.change(Endpoints, &[], &["a"]), NONE);
    assert_eq!(client.ack(Cluster), NONE);
    assert!(client.held().is_empty());
}

#[test]
fn held_update_of_a_named_resource_is_sent_although_the_wildcard_subscription_ends() {
    let mut client = settled(XdsVariant::Delta, &BEFORE);
    client.subscribe(Route, &["*"]);
    client.ack_all();
    assert_eq!(client.publish(&AFTER), ["cluster +b"]);

    assert_eq!(client.change(Route, &[], &["*"]), NONE);
    assert_eq!(client.ack(Cluster), ["route +r"]);
}

/// In SotW the cluster that is still used stays in the full state until it has drained.
#[test]
fn sotw_keeps_the_old_cluster_in_between() {
    let mut client = settled(XdsVariant::Sotw, &BEFORE);
    assert_eq!(client.publish(&AFTER), ["cluster +a +b"]);
    assert_eq!(client.subscribe(Endpoints, &["b"]), ["endpoints +b"]);
    client.ack(Endpoints);
    assert_eq!(client.ack(Cluster), ["route +r"]);
    assert_eq!(client.ack(Route), NONE);
    assert_eq!(client.wait(RETENTION), ["cluster +b"]);
    assert_eq!(client.ack(Cluster), NONE);
    assert_eq!(client.names_of(Cluster), "b");
}

/// While one cluster warms, endpoints and what doesn't use it go out.
#[test]
fn only_dependants_of_a_warming_cluster_wait() {
    let old = [
        "cluster a 1",
        "endpoints a 1",
        "route r 1 a",
        "route s 1 a",
        "listener l 1",
    ];
    let mut client = settled(XdsVariant::Delta, &old);
    let new = [
        "cluster a 1",
        "cluster b 1",
        "endpoints a 2",
        "route r 2 a",
        "route s 2 a b",
        "listener l 2",
    ];
    assert_eq!(
        client.publish(&new),
        ["cluster +b", "endpoints +a", "listener +l", "route +r"]
    );
    client.ack(Endpoints);
    client.ack(Listener);
    client.ack(Route);
    assert_eq!(
        client.held(),
        ["route configuration +s: cluster b is not acknowledged yet"]
    );
    assert_eq!(client.ack(Cluster), ["route +s"]);
}

/// No wait is longer than the hold limit.
#[test]
fn a_cluster_that_never_warms_is_not_waited_for_for_ever() {
    let mut client = settled(XdsVariant::Delta, &BEFORE);
    assert_eq!(client.publish(&AFTER), ["cluster +b"]);
    assert_eq!(client.stream.next_deadline(), Some(client.now + HOLD_LIMIT));
    assert_eq!(client.wait(HOLD_LIMIT - Duration::from_millis(1)), NONE);
    assert_eq!(client.wait(Duration::from_millis(1)), ["route +r"]);
    // The old cluster stays until the route is acknowledged.
    assert_eq!(client.wait(RETENTION * 2), NONE);
    assert_eq!(client.ack(Route), NONE);
    assert_eq!(client.wait(RETENTION), ["cluster -a"]);
}

/// Envoy acknowledges no cluster while one of them hangs: afterwards acknowledged endpoints are enough.
#[test]
fn a_hanging_cluster_does_not_slow_down_later_ones() {
    let mut client = settled(XdsVariant::Delta, &BEFORE);
    client.publish(&[
        "cluster a 1",
        "cluster hangs 1",
        "endpoints a 1",
        "route r 1 a",
        "listener l 1",
    ]);
    client.wait(HOLD_LIMIT);
    let clusters = ["cluster a 1", "cluster hangs 1", "cluster b 1"];
    let new = [
        &clusters[..],
        &["endpoints a 1", "endpoints b 1", "route r 2 b", "listener l 1"],
    ]
    .concat();
    assert_eq!(client.publish(&new), ["cluster +b"]);
    assert_eq!(client.subscribe(Endpoints, &["b"]), ["endpoints +b"]);
    assert_eq!(client.ack(Endpoints), ["route +r"]);
}

/// The other routes of the route configuration take effect at once.
#[test]
fn route_does_not_wait_for_a_rejected_cluster() {
    let mut client = settled(XdsVariant::Delta, &BEFORE);
    client.publish(&[
        "cluster a 1",
        "cluster b bad",
        "endpoints a 1",
        "route r 2 b",
        "listener l 1",
    ]);
    assert_eq!(
        client.nack(Cluster, "Error adding/updating cluster(s) b: bad"),
        ["route +r"]
    );
}

/// If the NACK of several clusters names none, a route waits until its cluster is ACKed separately.
#[test]
fn routes_wait_for_clusters_that_were_rejected_along_with_another() {
    let mut client = settled(XdsVariant::Delta, &BEFORE);
    let new = [
        "cluster a 1",
        "cluster b bad",
        "cluster c 1",
        "endpoints a 1",
        "route r 2 c",
        "listener l 1",
    ];
    client.publish(&new);
    assert_eq!(client.nack(Cluster, "bad"), ["cluster +b", "cluster +c"]);
    assert_eq!(client.nack(Cluster, "bad"), NONE);
    assert_eq!(
        client.held(),
        ["route configuration +r: cluster c is not acknowledged yet"]
    );
    assert_eq!(client.ack(Cluster), ["route +r"]);
}

/// A listener that asks for other routes keeps the old ones until the clusters of the new ones are warm.
#[test]
fn listener_waits_for_the_clusters_of_its_new_routes() {
    let mut client = settled(
        XdsVariant::Delta,
        &["cluster a 1", "endpoints a 1", "listener l 1 r~1", "route r~1 1 a"],
    );
    let new = [
        "cluster a 1",
        "cluster b 1",
        "endpoints a 1",
        "listener l 2 r~2",
        "route r~2 1 b",
    ];
    assert_eq!(client.publish(&new), ["cluster +b"]);
    assert_eq!(client.ack(Cluster), ["listener +l"]);
    assert_eq!(client.change(Route, &["r~2"], &[]), ["route +r~2"]);
}

/// The old version of the cluster keeps serving.
#[test]
fn route_is_sent_when_an_update_of_its_cluster_is_rejected() {
    let mut client = settled(XdsVariant::Delta, &BEFORE);
    client.publish(&["cluster a 2", "endpoints a 1", "route r 2 a", "listener l 1"]);
    client.ack(Endpoints);
    assert_eq!(client.nack(Cluster, "bad"), ["route +r"]);
}

/// The proxy keeps its old route if it rejects the new one, so the clusters of the old one stay.
#[test]
fn a_rejected_route_keeps_its_clusters() {
    let mut client = settled(XdsVariant::Delta, &BEFORE);
    client.publish(&["cluster b 1", "listener l 1", "route r bad b", "endpoints a 1"]);
    assert_eq!(client.ack(Cluster), ["route +r"]);
    assert_eq!(client.nack(Route, "missing closing )"), NONE);
    assert_eq!(client.wait(HOLD_LIMIT * 10), NONE);
    assert_eq!(
        client.publish(&["cluster b 1", "listener l 1", "route r good b", "endpoints a 1"]),
        ["route +r"]
    );
    assert_eq!(client.ack(Route), NONE);
    assert_eq!(client.wait(RETENTION), ["cluster -a"]);
}

/// Envoy rebuilds a changed cluster and waits for its endpoints, even if they are unchanged.
#[test]
fn unchanged_endpoints_are_resent_after_their_cluster_changes() {
    let changed = ["cluster a 2 a", "endpoints a 1", "listener l 1", "route r 1 a"];
    for (variant, cluster) in [(XdsVariant::Delta, "cluster +a"), (XdsVariant::Sotw, "cluster +a")] {
        let mut client = settled(
            variant,
            &["cluster a 1 a", "endpoints a 1", "listener l 1", "route r 1 a"],
        );
        assert_eq!(client.publish(&changed), [cluster, "endpoints +a"]);
    }
}

/// A reconnecting Envoy waits for the endpoints of changed clusters, even if it has them. It is sent the clusters
/// before it subscribes to endpoints.
#[test]
fn clusters_that_changed_while_a_proxy_was_away_get_their_endpoints() {
    let before = [
        "cluster a 1 a",
        "cluster b 1 b",
        "endpoints a 1",
        "endpoints b 1",
        "listener l 1",
        "route r 1 a",
    ];
    let after = [
        "cluster a 2 a",
        "cluster b 1 b",
        "endpoints a 1",
        "endpoints b 1",
        "listener l 1",
        "route r 1 a",
    ];
    let delta = vec!["cluster +a", "endpoints +a", "listener"];
    // A SotW client doesn't report which clusters it has.
    let sotw = vec!["cluster +a +b", "endpoints +a +b"];
    for (variant, expected) in [(XdsVariant::Delta, delta), (XdsVariant::Sotw, sotw)] {
        let mut client = settled(variant, &before);
        assert_eq!(client.reconnect_to(&after), expected);
        client.ack_all();
        assert_eq!(client.stream.subscribed(Endpoints), Some(2));
        assert!(client.held().is_empty());

        // An agent that has just started gets its first snapshot after all subscriptions.
        let mut client = settled(variant, &before);
        client.stream.published = None;
        assert_eq!(client.reconnect(), NONE);
        assert_eq!(client.publish(&after), expected);
    }
}

/// The content of a resource from an earlier stream is known if the snapshot has the same version.
#[test]
fn a_rejected_route_keeps_its_clusters_after_a_reconnect() {
    let mut client = settled(XdsVariant::Delta, &BEFORE);
    client.reconnect();
    client.ack_all();
    client.wait(Duration::from_secs(5));
    client.publish(&["cluster b 1", "listener l 1", "route r bad b", "endpoints a 1"]);
    assert_eq!(client.ack(Cluster), ["route +r"]);
    assert_eq!(client.nack(Route, "missing closing )"), NONE);
    assert_eq!(client.wait(HOLD_LIMIT * 10), NONE);
    assert_eq!(client.wait(RETENTION), NONE);
    assert_eq!(client.names_of(Cluster), "a b");
}

/// The references of a version that was replaced while the proxy was disconnected are unknown.
#[test]
fn rejected_route_with_unknown_old_content_keeps_all_clusters() {
    let mut client = settled(XdsVariant::Delta, &BEFORE);
    client.reconnect_to(&["cluster b 1", "listener l 1", "route r bad b", "endpoints a 1"]);
    assert_eq!(client.ack(Cluster), ["route +r"]);
    assert_eq!(client.nack(Route, "missing closing )"), NONE);
    client.ack_all();
    assert_eq!(client.wait(HOLD_LIMIT * 10), NONE);
    assert_eq!(client.wait(RETENTION), NONE);
    assert_eq!(client.names_of(Cluster), "a b");
}

/// Envoy validates a secret together with the listener that uses it.
#[test]
fn a_rejected_secret_is_sent_again_when_its_listener_changes() {
    let mut client = settled(XdsVariant::Delta, &["listener l 1 s", "secret s 1"]);
    assert_eq!(client.subscribe(Secret, &["s"]), ["secret +s"]);
    assert_eq!(client.nack(Secret, "no such curve"), NONE);
    assert_eq!(client.publish(&["listener l 2 s", "secret s 1"]), ["listener +l"]);
    assert_eq!(client.ack(Listener), ["secret +s"]);
    client.ack(Secret);
    assert!(!client.stream.is_rejecting(Secret));
}

#[test]
fn a_rejected_secret_is_sent_again_when_another_secret_is_corrected_or_no_longer_requested() {
    let mut client = settled(XdsVariant::Delta, &["listener l 1 ca s", "secret ca 1", "secret s 1"]);
    client.subscribe(Secret, &["s"]);
    client.ack(Secret);
    assert_eq!(client.change(Secret, &["ca"], &[]), ["secret +ca"]);
    assert_eq!(client.nack(Secret, "bad certificate"), NONE);

    let corrected = ["listener l 1 ca s", "secret ca 1", "secret s 2"];
    assert_eq!(client.publish(&corrected), ["secret +s"]);
    assert_eq!(client.ack(Secret), ["secret +ca"]);
    assert_eq!(client.nack(Secret, "bad certificate"), NONE);

    assert_eq!(client.change(Secret, &[], &["s"]), ["secret +ca"]);
    client.ack(Secret);
    assert!(!client.stream.is_rejecting(Secret));
}

/// Only the preload listener had subscribed to the secret.
#[test]
fn listener_that_was_rejected_for_a_secret_is_sent_again_when_that_changes_without_a_subscription() {
    for is_corrected_before_the_reply in [false, true] {
        let mut client = settled(XdsVariant::Delta, &["listener l 1", "secret s 1"]);
        client.subscribe(Secret, &["s"]);
        client.nack(Secret, "bad certificate");
        assert_eq!(client.publish(&["listener l 2 s", "secret s 1"]), ["listener +l"]);
        assert_eq!(client.change(Secret, &[], &["s"]), NONE);

        let corrected = ["listener l 2 s", "secret s 2"];
        if is_corrected_before_the_reply {
            assert_eq!(client.publish(&corrected), NONE);
            assert_eq!(client.nack(Listener, "bad certificate"), ["listener +l"]);
        } else {
            assert_eq!(client.nack(Listener, "bad certificate"), NONE);
            assert_eq!(client.publish(&corrected), ["listener +l"]);
        }
        assert_eq!(client.nack(Listener, "another fault"), NONE);
    }
}

/// Envoy reports the version of a secret that it last accepted, but keeps the one that it rejected.
#[test]
fn listener_that_is_rejected_after_a_reconnect_gets_its_secrets_again_once() {
    let mut client = settled(XdsVariant::Delta, &["listener l 1 s", "secret other 1", "secret s 1"]);
    client.subscribe(Secret, &["other", "s"]);
    client.ack(Secret);
    client.reconnect();
    client.ack_all();

    let changed = ["listener l 2 s", "secret other 1", "secret s 1"];
    assert_eq!(client.publish(&changed), ["listener +l"]);
    assert_eq!(client.nack(Listener, "bad certificate"), ["secret +s"]);
    assert_eq!(client.ack(Secret), ["listener +l"]);
    assert_eq!(client.nack(Listener, "another fault"), NONE);
}

/// The replacement of a listener from an earlier stream is followed by its secrets each time that it is sent.
#[test]
fn rejected_replacement_of_a_listener_from_before_a_reconnect_is_not_resent_for_ever() {
    let mut client = settled(XdsVariant::Delta, &["listener l 1 s", "secret s 1"]);
    client.subscribe(Secret, &["s"]);
    client.ack(Secret);
    let sent = client.reconnect_to(&["listener l bad s", "secret s 1"]);
    assert_eq!(sent, ["cluster", "listener +l", "secret +s"]);

    assert_eq!(client.nack(Listener, "bad"), NONE);
    assert_eq!(client.ack(Secret), ["listener +l", "secret +s"]);
    assert_eq!(client.nack(Listener, "bad"), NONE);
    assert_eq!(client.ack(Secret), NONE);

    assert_eq!(client.publish(&["listener l bad s", "secret s 2"]), ["secret +s"]);
    assert_eq!(client.ack(Secret), ["listener +l", "secret +s"]);
}

/// A secret stays as long as a listener uses it whose replacement was rejected.
#[test]
fn a_rejected_listener_keeps_its_secrets() {
    let mut client = settled(XdsVariant::Delta, &["listener l 1 s", "secret s 1"]);
    client.subscribe(Secret, &["s"]);
    client.ack(Secret);
    assert_eq!(client.publish(&["listener l bad"]), ["listener +l"]);
    assert_eq!(client.nack(Listener, "bad"), NONE);
    assert_eq!(client.wait(RETENTION * 2), NONE);
    assert_eq!(client.names_of(Secret), "s");
}

#[test]
fn snapshot_counts_as_accepted_only_if_each_rejected_listener_has_a_port_in_use() {
    let in_use = "cannot bind '0.0.0.0:10080': Address already in use";
    for (second_error, is_accepted) in [(in_use, true), ("bad", false)] {
        let mut client = FakeEnvoy::new(XdsVariant::Delta);
        client.publish(&["listener a 1", "listener b 1"]);
        client.subscribe(Listener, &[]);
        client.nack(
            Listener,
            &format!("Error adding/updating listener(s) a: {in_use}\nb: {second_error}\n"),
        );
        assert_eq!(
            client.stream.accepted_snapshot().is_some(),
            is_accepted,
            "{second_error}"
        );
    }
}

#[test]
fn listener_whose_error_is_cut_by_truncation_is_retried_if_its_port_is_in_use() {
    let start = "Error adding/updating listener(s)";
    let in_use = "cannot bind '0.0.0.0:10080': Address already in use";
    let mut client = FakeEnvoy::new(XdsVariant::Delta);
    client.publish(&["listener a 1", "listener b 1"]);
    client.subscribe(Listener, &[]);
    let truncated = format!("{start} a: {in_use}\nb: cannot bi...(truncated)");
    assert_eq!(client.nack(Listener, &truncated), ["listener +b"]);
    assert_eq!(client.nack(Listener, &format!("{start} b: {in_use}\n")), NONE);
    assert_eq!(client.wait(Duration::from_secs(1)), ["listener +a +b"]);
}

/// The port may become free.
#[test]
fn listener_whose_port_is_in_use_is_retried_with_backoff() {
    let taken = "Error adding/updating listener(s) l: cannot bind '0.0.0.0:10080': Address already in use\n";
    for variant in [XdsVariant::Delta, XdsVariant::Sotw] {
        let mut client = FakeEnvoy::new(variant);
        client.publish(&["listener l 1"]);
        assert_eq!(client.subscribe(Listener, &[]), ["listener +l"]);
        for pause in [1, 2, 4, 8, 16, 30, 30] {
            assert_eq!(client.nack(Listener, taken), NONE);
            assert_eq!(
                client.stream.next_deadline(),
                Some(client.now + Duration::from_secs(pause))
            );
            assert_eq!(client.wait(Duration::from_secs(pause) - Duration::from_millis(1)), NONE);
            assert_eq!(client.wait(Duration::from_millis(1)), ["listener +l"]);
        }
        client.ack(Listener);
        assert!(!client.stream.is_rejecting(Listener));
        assert_eq!(client.stream.next_deadline(), None);
    }
}

/// Otherwise the old listener could still hold the address.
#[test]
fn listener_removal_and_addition_go_in_one_response() {
    let mut client = settled(XdsVariant::Delta, &["cluster a 1", "listener old 1 a"]);
    assert_eq!(
        client.publish(&["cluster a 1", "cluster b 1", "listener new 1 b"]),
        ["cluster +b"]
    );
    assert_eq!(client.ack(Cluster), ["listener +new -old"]);
}

/// Streams of one type have no order to keep.
#[test]
fn single_type_streams_wait_for_nothing() {
    let mut client = FakeEnvoy::new(XdsVariant::Delta).unordered();
    client.publish(&["route r 1 a"]);
    client.subscribe(Route, &["r"]);
    client.ack(Route);
    assert_eq!(client.publish(&["route r 2 b"]), ["route +r"]);
}

/// An emptied fleet loses its listeners first, then the clusters.
#[test]
fn empty_snapshot_removes_listeners_then_clusters() {
    let mut client = settled(XdsVariant::Delta, &BEFORE);
    assert_eq!(client.publish(&[]), ["listener -l"]);
    assert_eq!(client.ack(Listener), NONE);
    assert_eq!(client.change(Route, &[], &["r"]), NONE);
    assert_eq!(client.wait(RETENTION), ["cluster -a"]);
}

/// The new listener `b` may have the address of `a`, which the agent no longer knows.
#[test]
fn no_listener_is_added_before_the_removal_of_one_from_an_earlier_stream() {
    let mut client = settled(XdsVariant::Delta, &["cluster x 1", "listener a 1"]);
    let sent = client.reconnect_to(&["cluster x 1", "cluster y 1", "listener b 1", "listener tcp 1 y"]);
    assert!(sent.iter().all(|line| !line.starts_with("listener")), "{sent:?}");
    assert_eq!(client.ack(Cluster), ["listener +b +tcp -a"]);
}

#[test]
fn removal_is_sent_again_if_the_proxy_could_not_decode_the_update_beside_it() {
    let mut client = settled(XdsVariant::Delta, &["listener a 1", "listener b 1"]);
    assert_eq!(client.publish(&["listener a 2"]), ["listener +a -b"]);
    assert_eq!(
        client.nack(Listener, "Proto constraint validation failed"),
        ["listener -b"]
    );
    assert_eq!(client.ack(Listener), NONE);
    assert_eq!(client.names_of(Listener), "a");
}
