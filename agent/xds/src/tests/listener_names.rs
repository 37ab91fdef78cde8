//! A proxy keeps the name that it has for a socket, on every stream.

use std::sync::Arc;
use std::time::SystemTime;

use gateway_xds::message::json::from_json;
use gateway_xds::table::XdsResources;
use serde_json::json;

use crate::cache::ServedSnapshot;
use crate::fake_envoy::{FakeEnvoy, Listener};
use crate::protocol::slots::version::content_version;
use crate::protocol::stream::XdsVariant;

const NONE: [&str; 0] = [];

/// Listeners by their names and ports, each with a filter chain of its own name.
fn listeners(named: &[(&str, u16)]) -> XdsResources {
    let mut table = XdsResources::default();
    for (name, port) in named {
        let address = json!({"socketAddress": {"address": "127.0.0.1", "portValue": port}});
        let listener = json!({"name": name, "address": address, "filterChains": [{"name": name}]});
        let listener = from_json(Listener, &listener).unwrap();
        table.of_mut(Listener).insert(Arc::new(listener));
    }
    table
}

/// A proxy with the listener `a` on port 443.
fn serving() -> FakeEnvoy {
    let mut proxy = FakeEnvoy::new(XdsVariant::Delta);
    proxy.stream.supports_preload = true;
    proxy.publish_table(listeners(&[("a", 443)]));
    proxy.subscribe(Listener, &[]);
    proxy.ack_all();
    assert_eq!(proxy.names_of(Listener), "a");
    proxy
}

fn reconnect_to(proxy: &mut FakeEnvoy, named: &[(&str, u16)]) -> Vec<String> {
    let snapshot = ServedSnapshot::new(Arc::from("key"), Arc::new(listeners(named)), SystemTime::UNIX_EPOCH);
    proxy.stream.published = Some(Arc::new(snapshot));
    let sent = proxy.reconnect();
    proxy.ack_all();
    sent
}

#[test]
fn renamed_listener_is_updated_in_place_also_by_another_replica() {
    let mut proxy = serving();
    let renamed = listeners(&[("b", 443)]);
    assert_eq!(proxy.publish_table(renamed.clone()), ["listener +a"]);
    assert_eq!(proxy.ack_all(), NONE);
    assert_eq!(
        proxy.stream.settled(Listener),
        Some(renamed.of(Listener).version_info())
    );

    assert_eq!(reconnect_to(&mut proxy, &[("b", 443)]), ["listener"]);
    assert_eq!(reconnect_to(&mut proxy, &[("c", 443)]), ["listener +a"]);
    assert_eq!(proxy.publish_table(listeners(&[])), ["listener -a"]);
}

#[test]
fn listener_of_an_earlier_build_is_not_sent_again_and_keeps_its_name() {
    let mut proxy = serving();
    for version in proxy.loaded.get_mut(&Listener).unwrap().values_mut() {
        *version = content_version(version).to_owned();
    }
    assert_eq!(reconnect_to(&mut proxy, &[("a", 443)]), ["listener"]);
    assert_eq!(proxy.publish_table(listeners(&[("b", 443)])), ["listener +a"]);
}

#[test]
fn listener_that_moves_away_leaves_its_name_to_those_that_stay() {
    let mut proxy = serving();
    proxy.publish_table(listeners(&[("a", 8443), ("b", 443)]));
    proxy.ack_all();
    let names = proxy.names_of(Listener);
    let usual: Vec<_> = names
        .split(' ')
        .map(|name| proxy.stream.usual_name(Listener, name).to_string())
        .collect();
    assert!(names.starts_with("a a~~"), "{names}");
    assert_eq!(usual, ["b", "a"]);
    assert_eq!(reconnect_to(&mut proxy, &[("a", 8443), ("b", 443)]), ["listener"]);
}

#[test]
fn rejection_of_a_kept_listener_is_about_the_published_one() {
    let mut proxy = serving();
    let renamed = listeners(&[("b", 443)]);
    proxy.publish_table(renamed.clone());
    assert_eq!(proxy.nack(Listener, "Error adding/updating listener(s) a: bad"), NONE);

    let (name, rejected) = proxy.stream.rejected(Listener).next().unwrap();
    let published = proxy.stream.published_resource(Listener, name, rejected.version);
    assert_eq!(published, renamed.of(Listener).get("b"));
    assert_eq!(
        proxy.stream.with_usual_names(&rejected.text),
        "Error adding/updating listener(s) b: bad"
    );
}
