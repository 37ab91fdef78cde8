//! The rules of the state-of-the-world variant.

use super::super::fake_envoy::{Cluster, Endpoints, FakeEnvoy, Listener, RETENTION, Route};
use crate::protocol::stream::{ProxyReply, XdsVariant};

fn client() -> FakeEnvoy {
    FakeEnvoy::new(XdsVariant::Sotw)
}

const NONE: [&str; 0] = [];

/// Responses for listeners and clusters carry all of them; what is missing is gone.
#[test]
fn clusters_and_listeners_are_sent_in_full() {
    let mut client = client();
    client.publish(&["cluster a 1", "cluster b 1"]);
    assert_eq!(client.subscribe(Cluster, &[]), ["cluster +a +b"]);
    client.ack(Cluster);
    assert_eq!(client.publish(&["cluster a 2", "cluster b 1"]), ["cluster +a +b"]);
    client.ack(Cluster);
    assert_eq!(client.publish(&["cluster b 1"]), NONE);
    assert_eq!(client.wait(RETENTION), ["cluster +b"]);
    client.ack(Cluster);
    assert_eq!(client.publish(&["cluster b 1"]), NONE);
    assert_eq!(client.subscribe(Listener, &[]), ["listener"]);
}

#[test]
fn listener_from_before_a_reconnect_is_removed_although_its_replacement_was_rejected() {
    let mut client = client();
    client.publish(&["listener a 1"]);
    client.subscribe(Listener, &[]);
    client.ack(Listener);
    assert_eq!(client.reconnect_to(&["listener a 2"]), ["listener +a"]);
    assert_eq!(client.nack(Listener, "no"), NONE);
    assert_eq!(client.publish(&[]), ["listener"]);
}

#[test]
fn listener_that_a_truncated_nack_omits_is_restored_after_its_next_version_is_rejected() {
    let mut client = client();
    client.publish(&["listener a 1"]);
    client.subscribe(Listener, &[]);
    client.ack(Listener);
    assert_eq!(client.publish(&["listener a 2", "listener b 1"]), ["listener +a +b"]);
    assert_eq!(client.publish(&["listener a 3", "listener b 1"]), ["listener +a +b"]);
    let truncated = "Error adding/updating listener(s) b: bad...(truncated)";
    assert_eq!(client.nack(Listener, truncated), NONE);
    let complete = "Error adding/updating listener(s) a: bad\nb: bad";
    assert_eq!(client.nack(Listener, complete), NONE);
    assert_eq!(client.publish(&["listener a 1", "listener b 1"]), ["listener +a"]);
    assert_eq!(client.ack(Listener), NONE);
}

/// Other types carry what changed of what is asked for.
#[test]
fn endpoints_are_sent_only_when_subscribed_and_changed() {
    let mut client = client();
    client.publish(&["endpoints a 1", "endpoints b 1"]);
    assert_eq!(client.subscribe(Endpoints, &["a"]), ["endpoints +a"]);
    client.ack(Endpoints);
    assert_eq!(client.subscribe(Endpoints, &["b"]), ["endpoints +b"]);
    client.ack(Endpoints);
    assert_eq!(client.publish(&["endpoints a 2", "endpoints b 1"]), ["endpoints +a"]);
    client.ack(Endpoints);
    // The client keeps endpoints while it subscribes to them.
    assert_eq!(client.publish(&["endpoints a 2"]), NONE);
    assert_eq!(client.publish(&["endpoints a 2", "endpoints b 2"]), ["endpoints +b"]);
}

/// What doesn't exist is not answered, and sent once it exists.
#[test]
fn missing_resource_gets_no_response_until_it_exists() {
    let mut client = client();
    client.publish(&[]);
    assert_eq!(client.subscribe(Route, &["r"]), NONE);
    assert_eq!(client.publish(&["route r 1"]), ["route +r"]);
}

/// An empty list means everything only as long as no name was ever given.
#[test]
fn empty_name_list_after_named_subscription_is_no_wildcard() {
    let mut client = client();
    client.publish(&["cluster a 1", "cluster b 1"]);
    assert_eq!(client.subscribe(Cluster, &["a"]), ["cluster +a"]);
    client.ack(Cluster);
    assert_eq!(client.change(Cluster, &["*"], &[]), ["cluster +a +b"]);
    client.ack(Cluster);
    client.change(Cluster, &[], &["*", "a"]);
    assert_eq!(client.publish(&["cluster a 2"]), NONE);
}

/// The acknowledgement of a response changes nothing and is not answered.
#[test]
fn an_acknowledgement_is_not_answered() {
    let mut client = client();
    client.publish(&["cluster a 1"]);
    client.subscribe(Cluster, &[]);
    assert_eq!(client.ack(Cluster), NONE);
}

/// A client that reconnects with the current version gets no clusters. It may still lack resources that it names.
#[test]
fn a_reconnect_with_the_current_version_gets_only_what_it_names() {
    let mut client = client();
    client.publish(&["cluster a 1", "endpoints a 1", "endpoints b 1"]);
    client.subscribe(Cluster, &[]);
    client.subscribe(Endpoints, &["a"]);
    client.ack_all();
    assert_eq!(client.reconnect(), ["endpoints +a"]);
    client.stream.published = None;
    assert_eq!(client.reconnect(), NONE);
    assert_eq!(client.publish(&["cluster a 1", "endpoints a 1"]), ["endpoints +a"]);
    client.ack_all();
    assert_eq!(client.publish(&["cluster a 1", "endpoints a 2"]), ["endpoints +a"]);
    client.ack_all();
    assert_eq!(client.publish(&["cluster a 2", "endpoints a 2"]), ["cluster +a"]);
}

/// The client's version doesn't show which resources it has dropped since.
#[test]
fn resubscribed_resource_is_resent_after_a_reconnect() {
    let mut client = client();
    client.publish(&["endpoints a 1"]);
    client.subscribe(Endpoints, &["a"]);
    client.ack_all();
    client.change(Endpoints, &[], &["a"]);
    client.subscribe(Endpoints, &["a"]);
    assert_eq!(client.reconnect(), ["endpoints +a"]);
}

/// A client that comes back with another version gets all it asks for.
#[test]
fn a_reconnect_with_an_old_version_gets_everything() {
    let mut client = client();
    client.publish(&["cluster a 1", "cluster b 1"]);
    client.subscribe(Cluster, &[]);
    client.ack(Cluster);
    client.stream.published = None;
    client.reconnect();
    assert_eq!(client.publish(&["cluster a 1", "cluster c 1"]), ["cluster +a +c"]);
}

/// A request with an old nonce crossed a response on the wire: its list is out of date.
#[test]
fn a_stale_request_changes_nothing() {
    let mut client = client();
    client.publish(&["route r 1", "route s 1"]);
    client.subscribe(Route, &["r"]);
    client.ack(Route);
    client.change(Route, &[], &["r"]);
    let event = client.request(Route, &[], &[], Some("0".into()), None);
    assert_eq!(event, Some(ProxyReply::Stale { kind: Route }));
    client.change(Route, &["s"], &[]);
    client.ack(Route);
    let event = client.request(Route, &[], &[], Some("1".into()), Some("no"));
    assert_eq!(event, Some(ProxyReply::Stale { kind: Route }));
    assert_eq!(client.publish(&["route r 1", "route s 2"]), ["route +s"]);
}

/// The full state after a rejection has the rejected resource as the client last accepted it.
#[test]
fn full_state_response_omits_a_rejected_new_cluster() {
    let mut client = client();
    client.publish(&["cluster a 1"]);
    client.subscribe(Cluster, &[]);
    client.ack(Cluster);
    client.publish(&["cluster a 1", "cluster b 1"]);
    assert_eq!(client.nack(Cluster, "bad"), NONE);
    assert_eq!(client.publish(&["cluster a 2", "cluster b 1"]), ["cluster +a"]);
    client.ack(Cluster);
    assert_eq!(client.publish(&["cluster a 2", "cluster b 2"]), ["cluster +a +b"]);
}
