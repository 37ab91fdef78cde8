//! In a burst, a proxy gets changes as often as their cost allows. Other changes wait for nothing.

use std::sync::Arc;
use std::time::{Duration, SystemTime};

use envoy_types::pb::envoy::config::core::v3::{DataSource, Locality, Metadata, data_source};
use envoy_types::pb::envoy::config::endpoint::v3::{ClusterLoadAssignment, LocalityLbEndpoints};
use envoy_types::pb::envoy::extensions::transport_sockets::tls::v3 as tls;
use gateway_xds::table::{Resource, XdsResources};
use prost::Message as _;

use super::super::fake_envoy::{Cluster, Endpoints, FakeEnvoy, Route, Secret, table};
use crate::cache::ServedSnapshot;
use crate::pace::{MAX_DELAY, Pacer};
use crate::protocol::stream::XdsVariant;

const NOTHING: [&str; 0] = [];
const TICK: Duration = Duration::from_millis(10);
const BASE: [&str; 4] = ["cluster c 1", "endpoints c 1", "secret s 1", "route r 0 c"];

/// Like [`table`], with real bodies for endpoints and secrets, which the pacer decodes.
pub(super) fn real_table(lines: &[&str]) -> XdsResources {
    let mut resources = table(lines);
    for line in lines {
        let words: Vec<&str> = line.split(' ').collect();
        let (kind, resource) = match words.as_slice() {
            ["endpoints", name, version] => (Endpoints, load_assignment(name, version)),
            ["secret", name, version] => (Secret, certificate(name, version)),
            _ => continue,
        };
        resources.of_mut(kind).insert(Arc::new(resource));
    }
    resources
}

/// One locality of the backend `cart`, whose priority is `version`.
fn load_assignment(name: &str, version: &str) -> Resource {
    let locality = LocalityLbEndpoints {
        priority: version.parse().unwrap(),
        metadata: Some(Metadata {
            filter_metadata: [("cart".to_owned(), Default::default())].into(),
            ..Metadata::default()
        }),
        ..LocalityLbEndpoints::default()
    };
    let assignment = ClusterLoadAssignment {
        cluster_name: name.to_owned(),
        endpoints: vec![locality],
        ..ClusterLoadAssignment::default()
    };
    Resource::new(name, assignment.encode_to_vec())
}

fn certificate(name: &str, version: &str) -> Resource {
    let certificate = tls::TlsCertificate {
        certificate_chain: Some(DataSource {
            specifier: Some(data_source::Specifier::InlineString(version.to_owned())),
            ..DataSource::default()
        }),
        ..tls::TlsCertificate::default()
    };
    let secret = tls::Secret {
        name: name.to_owned(),
        r#type: Some(tls::secret::Type::TlsCertificate(certificate)),
    };
    Resource::new(name, secret.encode_to_vec())
}

/// A proxy that has acknowledged [`BASE`].
fn running() -> FakeEnvoy {
    running_with_cluster("c")
}

/// The same with another `name` for its cluster.
fn running_with_cluster(name: &str) -> FakeEnvoy {
    let base = BASE.map(|line| line.replace(" c", &format!(" {name}")));
    let mut proxy = FakeEnvoy::new(XdsVariant::Delta);
    proxy.pacer = Some(Pacer::default());
    proxy.publish_table(real_table(&base.each_ref().map(String::as_str)));
    for (kind, names) in [
        (Cluster, &[][..]),
        (Endpoints, &[name]),
        (Secret, &["s"]),
        (Route, &["r"]),
    ] {
        proxy.subscribe(kind, names);
        proxy.ack_all();
    }
    proxy
}

/// Publishes [`BASE`] with these resources added or replaced.
fn change(proxy: &mut FakeEnvoy, lines: &[&str]) -> Vec<String> {
    proxy.publish_table(real_table(&[&BASE, lines].concat()))
}

/// A proxy that is applying the routes `1`, while the routes `2` wait.
fn busy() -> FakeEnvoy {
    let mut proxy = running();
    assert_eq!(change(&mut proxy, &["route r 1 c"]), ["route +r"]);
    assert_eq!(change(&mut proxy, &["route r 2 c"]), NOTHING);
    proxy
}

#[test]
fn burst_keeps_a_proxy_busy_for_a_third_of_the_time_and_ends_with_the_last_change() {
    const TICKS: u32 = 3000;
    for cost_in_ticks in [2, 8, 30, 90] {
        let mut proxy = running();
        let mut busy_ticks = 0;
        for tick in 1..=TICKS {
            change(&mut proxy, &[&format!("route r {tick} c")]);
            let is_busy = !proxy.waiting_for_answer().is_empty();
            proxy.wait(TICK);
            busy_ticks += u32::from(is_busy);
            if is_busy && busy_ticks % cost_in_ticks == 0 {
                proxy.ack(Route);
            }
        }
        let percent = busy_ticks * 100 / TICKS;
        assert!((30..=36).contains(&percent), "{percent} % at {cost_in_ticks} ticks");

        proxy.wait(MAX_DELAY);
        proxy.ack_all();
        let last = table(&[&format!("route r {TICKS} c")]);
        assert_eq!(proxy.stream.settled(Route), Some(last.of(Route).version_info()));
    }
}

#[test]
fn changes_a_second_apart_wait_for_nothing_whatever_they_cost() {
    let mut proxy = running();
    for version in 1..5 {
        assert_eq!(change(&mut proxy, &[&format!("route r {version} c")]), ["route +r"]);
        proxy.wait(Duration::from_millis(900));
        proxy.ack(Route);
        proxy.wait(Duration::from_millis(100));
    }
}

#[test]
fn few_cheap_changes_in_a_row_wait_for_nothing() {
    let mut proxy = running();
    for version in 1..5 {
        assert_eq!(change(&mut proxy, &[&format!("route r {version} c")]), ["route +r"]);
        proxy.wait(TICK * 3);
        proxy.ack(Route);
    }
}

#[test]
fn change_for_a_proxy_that_never_replies_is_sent_at_the_limit() {
    let mut proxy = busy();
    let deadline = proxy.now + MAX_DELAY;
    for version in 3..10 {
        proxy.wait(TICK * 30);
        assert_eq!(change(&mut proxy, &[&format!("route r {version} c")]), NOTHING);
    }
    assert_eq!(proxy.pacer.as_ref().unwrap().next_deadline(proxy.now), Some(deadline));
    assert_eq!(proxy.wait(deadline - proxy.now), ["route +r"]);
}

#[test]
fn proxy_is_not_reported_to_have_a_delayed_change() {
    let mut proxy = busy();
    proxy.wait(Duration::from_millis(500));
    assert_eq!(proxy.ack(Route), NOTHING);
    let applied = table(&["route r 1 c"]).of(Route).version_info();
    assert_eq!(proxy.stream.settled(Route), Some(applied));
}

#[test]
fn endpoints_and_secrets_overtake_delayed_routes() {
    let mut proxy = busy();
    let sent = change(&mut proxy, &["route r 3 c", "endpoints c 2", "secret s 2"]);
    assert_eq!(sent, ["endpoints +c", "secret +s"]);
    assert_eq!(proxy.ack_all(), ["route +r"]);
}

#[test]
fn endpoints_of_a_changed_cluster_wait_with_it() {
    let mut proxy = busy();
    assert_eq!(change(&mut proxy, &["cluster c 2", "endpoints c 2"]), NOTHING);
    assert_eq!(proxy.ack(Route), ["cluster +c", "endpoints +c"]);
}

#[test]
fn certificate_of_a_changed_cluster_waits_with_it() {
    let mut proxy = running();
    assert_eq!(change(&mut proxy, &["cluster c 2 s"]), ["cluster +c"]);
    assert_eq!(change(&mut proxy, &["cluster c 3 s", "secret s 2"]), NOTHING);
}

#[test]
fn credential_waits_with_the_routes() {
    let credential = tls::Secret {
        r#type: Some(tls::secret::Type::GenericSecret(tls::GenericSecret::default())),
        ..tls::Secret::default()
    };
    let mut changed = real_table(&["cluster c 1", "endpoints c 1", "route r 3 c"]);
    changed
        .of_mut(Secret)
        .insert(Arc::new(Resource::new("s", credential.encode_to_vec())));
    let snapshot = ServedSnapshot::new(Arc::from("key"), Arc::new(changed), SystemTime::UNIX_EPOCH);
    assert_eq!(busy().publish_snapshot(snapshot), NOTHING);
}

#[test]
fn endpoints_and_secrets_that_do_not_decode_wait_with_the_routes() {
    for (kind, name, push) in [(Endpoints, "c", "endpoints +c"), (Secret, "s", "secret +s")] {
        let mut changed = real_table(&["cluster c 1", "endpoints c 1", "secret s 1", "route r 3 c"]);
        changed
            .of_mut(kind)
            .insert(Arc::new(Resource::new(name, vec![0xff_u8])));
        let mut proxy = busy();
        assert_eq!(proxy.publish_table(changed), NOTHING);
        let sent = proxy.ack_all();
        assert!(sent.iter().any(|line| line == push), "{sent:?}");
    }
}

#[test]
fn endpoints_of_another_backend_wait_with_the_routes() {
    assert_backend_switch_waits("c");
}

#[test]
fn endpoints_of_another_backend_wait_although_their_hashed_name_is_the_same() {
    assert_backend_switch_waits("c~~3fa1c09be27d");
}

/// `sent` is the name of the cluster `c` on the wire.
fn assert_backend_switch_waits(sent: &str) {
    let publish = |proxy: &mut FakeEnvoy, version: u8, backend: &str, zone: &str| {
        let locality = LocalityLbEndpoints {
            locality: Some(Locality {
                zone: zone.to_owned(),
                ..Locality::default()
            }),
            metadata: Some(Metadata {
                filter_metadata: [(backend.to_owned(), Default::default())].into(),
                ..Metadata::default()
            }),
            ..LocalityLbEndpoints::default()
        };
        let assignment = ClusterLoadAssignment {
            endpoints: vec![locality],
            ..ClusterLoadAssignment::default()
        };
        let route = format!("route r {version} {sent}");
        let wire = real_table(&[
            &format!("cluster {sent} 1"),
            &format!("endpoints {sent} {version}"),
            "secret s 1",
            &route,
        ]);
        let mut translated = wire.clone();
        let endpoints = Resource::new("c", assignment.encode_to_vec());
        translated.of_mut(Endpoints).insert(Arc::new(endpoints));
        let mut snapshot = ServedSnapshot::new(Arc::from("key"), Arc::new(wire), SystemTime::UNIX_EPOCH);
        snapshot.metadata.translated = Arc::new(translated);
        proxy.publish_snapshot(snapshot)
    };
    let mut proxy = running_with_cluster(sent);
    assert_eq!(publish(&mut proxy, 1, "cart", "a"), ["route +r"]);
    assert_eq!(publish(&mut proxy, 2, "cart", "a"), [format!("endpoints +{sent}")]);
    assert_eq!(publish(&mut proxy, 3, "admin", "a"), NOTHING);
    assert_eq!(publish(&mut proxy, 4, "admin", "b"), NOTHING);
}

#[test]
fn routes_of_a_burst_do_not_wait_for_the_clusters_of_later_changes() {
    let mut proxy = running();
    assert_eq!(change(&mut proxy, &["cluster a 1", "route r 1 a"]), ["cluster +a"]);
    assert_eq!(
        change(&mut proxy, &["cluster a 1", "cluster b 1", "route r 2 a b"]),
        NOTHING
    );
    assert_eq!(proxy.ack(Cluster), ["route +r"]);
    assert_eq!(proxy.ack(Route), ["cluster +b"]);
}
