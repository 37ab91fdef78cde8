//! The metadata of routes, clusters and endpoints reaches a proxy before its first reader, and leaves after its last.

use std::sync::Arc;
use std::time::{Duration, SystemTime};

use gateway_xds::MetadataScope;

use super::super::fake_envoy::{Cluster, Endpoints, FakeEnvoy, HOLD_LIMIT, Listener, Route, table};
use crate::cache::{FleetMetadata, ServedSnapshot};
use crate::protocol::metadata::DRAIN_MARGIN;
use crate::protocol::stream::XdsVariant;

const NOTHING: [&str; 0] = [];
const DRAIN_TIME: Duration = Duration::from_secs(20);
const MOMENT: Duration = Duration::from_millis(1);

/// A fleet whose listener reads metadata or doesn't, with this version of its route.
fn snapshot(has_readers: bool, route_version: u8) -> ServedSnapshot {
    let resources = |metadata: &str| {
        Arc::new(table(&[
            &format!("cluster c {metadata}"),
            &format!("endpoints c {metadata}"),
            &format!("route r {route_version} {metadata} c"),
            &format!("listener l reads={has_readers} r"),
        ]))
    };
    let wire = resources(if has_readers { "metadata" } else { "none" });
    let mut snapshot = ServedSnapshot::new(Arc::from("key"), wire, SystemTime::UNIX_EPOCH);
    snapshot.metadata = FleetMetadata {
        translated: resources("metadata"),
        scope: if has_readers {
            MetadataScope::Everything
        } else {
            MetadataScope::None
        },
        drain_time: Some(DRAIN_TIME),
        service_backends: Arc::default(),
    };
    snapshot
}

/// A proxy that has acknowledged all of the first version.
fn running(variant: XdsVariant, has_readers: bool) -> FakeEnvoy {
    let mut proxy = FakeEnvoy::new(variant);
    proxy.publish_snapshot(snapshot(has_readers, 1));
    for (kind, names) in [
        (Cluster, &[][..]),
        (Endpoints, &["c"]),
        (Listener, &[]),
        (Route, &["r"]),
    ] {
        assert_eq!(proxy.subscribe(kind, names).len(), 1, "a new proxy waits for nothing");
        assert_eq!(proxy.ack_all(), NOTHING);
    }
    proxy
}

fn has_routes_with_metadata(proxy: &FakeEnvoy, route_version: u8) -> bool {
    let with_metadata = snapshot(true, route_version);
    proxy.loaded[&Route]["r"] == with_metadata.table.of(Route).get("r").unwrap().version_info()
}

#[test]
fn new_reader_waits_until_clusters_endpoints_and_routes_have_the_metadata() {
    for variant in [XdsVariant::Delta, XdsVariant::Sotw] {
        let mut proxy = running(variant, false);
        assert_eq!(
            proxy.publish_snapshot(snapshot(true, 1)),
            ["cluster +c", "endpoints +c"]
        );
        assert_eq!(proxy.ack(Endpoints), NOTHING);
        assert_eq!(proxy.ack(Cluster), ["route +r"]);
        assert_eq!(
            proxy.held(),
            ["listener +l: the route configuration metadata that it may read is not acknowledged yet"]
        );
        assert_eq!(proxy.ack(Route), ["listener +l"]);
    }
}

#[test]
fn new_reader_does_not_wait_for_later_changes_of_routes() {
    let mut proxy = running(XdsVariant::Delta, false);
    proxy.publish_snapshot(snapshot(true, 1));
    proxy.ack(Endpoints);
    proxy.ack(Cluster);
    assert_eq!(proxy.publish_snapshot(snapshot(true, 2)), ["route +r"]);
    assert_eq!(proxy.ack(Route), ["listener +l"]);
}

#[test]
fn new_reader_is_sent_at_the_limit_if_the_proxy_never_replies() {
    let mut proxy = running(XdsVariant::Delta, false);
    proxy.publish_snapshot(snapshot(true, 1));
    assert_eq!(proxy.stream.next_deadline(), Some(proxy.now + HOLD_LIMIT));
    assert_eq!(proxy.wait(HOLD_LIMIT), ["route +r"]);
    assert_eq!(proxy.stream.next_deadline(), Some(proxy.now + HOLD_LIMIT));
    assert_eq!(proxy.wait(HOLD_LIMIT), ["listener +l"]);
}

#[test]
fn new_reader_waits_for_the_correction_of_rejected_routes() {
    let mut proxy = running(XdsVariant::Delta, false);
    proxy.publish_snapshot(snapshot(true, 2));
    proxy.ack(Endpoints);
    proxy.ack(Cluster);
    assert_eq!(proxy.nack(Route, "bad"), NOTHING);
    assert_eq!(proxy.publish_snapshot(snapshot(true, 1)), ["route +r"]);
    assert_eq!(proxy.ack(Route), ["listener +l"]);
}

#[test]
fn reader_that_appeared_while_the_proxy_was_away_waits_for_the_metadata() {
    let mut proxy = running(XdsVariant::Delta, false);
    proxy.stream.published = Some(Arc::new(snapshot(true, 1)));
    assert_eq!(proxy.reconnect(), ["cluster +c", "endpoints +c"]);
    assert_eq!(proxy.ack(Endpoints), NOTHING);
    assert_eq!(proxy.ack(Cluster), ["route +r"]);
    assert_eq!(proxy.ack(Route), ["listener +l"]);
}

#[test]
fn metadata_goes_after_the_listener_with_the_last_reader_has_drained() {
    for variant in [XdsVariant::Delta, XdsVariant::Sotw] {
        let mut proxy = running(variant, true);
        assert_eq!(proxy.publish_snapshot(snapshot(false, 1)), ["listener +l"]);
        assert_eq!(proxy.wait(DRAIN_TIME * 2), NOTHING, "the drain begins with the ACK");
        assert_eq!(proxy.ack(Listener), NOTHING);
        assert_eq!(
            proxy.stream.next_deadline(),
            Some(proxy.now + DRAIN_TIME + DRAIN_MARGIN)
        );

        assert_eq!(proxy.publish_snapshot(snapshot(false, 2)), ["route +r"]);
        assert_eq!(proxy.wait(DRAIN_TIME), NOTHING);
        proxy.ack(Route);
        assert!(has_routes_with_metadata(&proxy, 2));
        let published = snapshot(false, 2).table.of(Route).version_info();
        assert_eq!(proxy.stream.settled(Route), Some(published), "it is up to date");

        assert_eq!(proxy.wait(DRAIN_MARGIN), ["cluster +c", "endpoints +c"]);
        assert_eq!(proxy.ack_all(), ["route +r"]);
        assert!(!has_routes_with_metadata(&proxy, 2));
        assert_eq!(proxy.stream.next_deadline(), None);
    }
}

#[test]
fn proxy_that_rejects_the_listener_without_the_reader_keeps_the_metadata() {
    let mut proxy = running(XdsVariant::Delta, true);
    proxy.publish_snapshot(snapshot(false, 1));
    proxy.nack(Listener, "bad");
    assert_eq!(proxy.wait(DRAIN_TIME * 10), NOTHING);
}

#[test]
fn reader_that_returns_during_the_drain_waits_for_nothing() {
    let mut proxy = running(XdsVariant::Delta, true);
    proxy.publish_snapshot(snapshot(false, 1));
    proxy.ack_all();
    assert_eq!(proxy.publish_snapshot(snapshot(true, 1)), ["listener +l"]);
    proxy.ack_all();
    assert_eq!(proxy.wait(DRAIN_TIME * 10), NOTHING);
}

#[test]
fn proxy_that_reconnects_with_metadata_keeps_it_for_its_drain_time() {
    let mut proxy = running(XdsVariant::Delta, true);
    proxy.publish_snapshot(snapshot(false, 1));
    proxy.ack_all();
    assert_eq!(proxy.reconnect(), ["cluster", "listener"], "both are empty");
    proxy.ack_all();
    assert_eq!(proxy.wait((DRAIN_TIME + DRAIN_MARGIN).saturating_sub(MOMENT)), NOTHING);
    assert_eq!(proxy.wait(MOMENT), ["cluster +c", "endpoints +c"]);
}

#[test]
fn rejection_during_the_drain_has_the_version_of_the_published_resource() {
    let mut proxy = running(XdsVariant::Delta, true);
    proxy.publish_snapshot(snapshot(false, 2));
    proxy.nack(Route, "bad");
    let (name, rejected) = proxy.stream.rejected(Route).next().unwrap();
    let published = snapshot(false, 2).table.of(Route).get("r").unwrap().version;
    assert_ne!(rejected.version, published);
    assert_eq!(
        proxy
            .stream
            .published_resource(Route, name, rejected.version)
            .unwrap()
            .version,
        published
    );
}
