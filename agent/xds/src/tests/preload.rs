//! A listener serves only after the proxy has accepted its routes, and what follows a rejected secret.

use std::sync::Arc;

use envoy_types::pb::envoy::config::core::v3::ConfigSource;
use envoy_types::pb::envoy::config::listener::v3 as listener;
use envoy_types::pb::envoy::extensions::filters::network::http_connection_manager::v3 as hcm;
use envoy_types::pb::envoy::extensions::transport_sockets::tls::v3::SdsSecretConfig;
use gateway_xds::message::encode::{encode, put_field};
use gateway_xds::table::{Resource, XdsResources};

use crate::fake_envoy::{Cluster, Endpoints, FakeEnvoy, HOLD_LIMIT, Listener, Route, Secret, table};
use crate::pace::{MAX_DELAY, Pacer};
use crate::protocol::filter_chain::manager_filter;
use crate::protocol::stream::XdsVariant;

const NONE: [&str; 0] = [];
const PRELOAD: &str = "listener +envoy-gateway-preload";
const PRELOAD_REMOVAL: &str = "listener -envoy-gateway-preload";

/// The listener `l` with the route configuration `routes`, whose content is `content`.
fn listener_with(routes: &str, content: &str) -> XdsResources {
    let manager = hcm::HttpConnectionManager {
        route_specifier: Some(hcm::http_connection_manager::RouteSpecifier::Rds(hcm::Rds {
            route_config_name: routes.to_owned(),
            ..hcm::Rds::default()
        })),
        ..hcm::HttpConnectionManager::default()
    };
    let listener = listener::Listener {
        default_filter_chain: Some(listener::FilterChain {
            filters: vec![manager_filter(encode(&manager))],
            ..listener::FilterChain::default()
        }),
        ..listener::Listener::default()
    };
    let mut resources = table(&[&format!("route {routes} {content}")]);
    let listener = Resource::new("l", encode(&listener));
    resources.of_mut(Listener).insert(Arc::new(listener));
    resources
}

/// A proxy that has just been sent its first routes.
fn starting() -> FakeEnvoy {
    let mut proxy = FakeEnvoy::new(XdsVariant::Delta);
    proxy.stream.supports_preload = true;
    proxy.publish_table(listener_with("old", "1"));
    assert_eq!(proxy.subscribe(Listener, &[]), [PRELOAD, "listener +l"]);
    assert_eq!(proxy.subscribe(Route, &["old"]), ["route +old"]);
    assert_eq!([proxy.ack(Listener), proxy.ack(Listener)], [NONE, NONE]);
    proxy
}

fn serving() -> FakeEnvoy {
    let mut proxy = starting();
    assert_eq!(proxy.ack_all(), [PRELOAD_REMOVAL]);
    proxy
}

#[test]
fn starting_proxy_that_rejects_its_routes_is_delayed_until_it_accepts_others() {
    let mut proxy = starting();
    assert_eq!(proxy.nack(Route, "bad"), NONE);
    assert_eq!(proxy.wait(HOLD_LIMIT * 2), NONE);
    assert_eq!(proxy.publish_table(listener_with("old", "2")), ["route +old"]);
    assert_eq!(proxy.ack(Route), [PRELOAD_REMOVAL]);
}

#[test]
fn starting_proxy_whose_routes_stay_rejected_starts_at_the_deadline() {
    let mut proxy = starting();
    proxy.nack(Route, "bad");
    let deadline = proxy.stream.next_deadline().unwrap();
    assert_eq!(proxy.wait(deadline - proxy.now), [PRELOAD_REMOVAL]);
}

#[test]
fn starting_proxy_stays_delayed_across_a_reconnect() {
    let mut proxy = starting();
    proxy.nack(Route, "bad");
    assert_eq!(proxy.reconnect(), [PRELOAD, "listener", "route +old"]);
    assert_eq!([proxy.ack(Listener), proxy.ack(Listener)], [NONE, NONE]);
    assert_eq!(proxy.ack(Route), [PRELOAD_REMOVAL]);
}

#[test]
fn changed_listener_is_sent_only_after_its_new_routes_are_accepted() {
    let mut proxy = serving();
    assert_eq!(proxy.publish_table(listener_with("new", "bad")), [PRELOAD]);
    assert_eq!(proxy.subscribe(Route, &["new"]), ["route +new"]);
    assert_eq!(proxy.ack(Listener), NONE);
    assert_eq!(proxy.nack(Route, "bad"), NONE);
    assert_eq!(proxy.wait(HOLD_LIMIT * 100), NONE);

    assert_eq!(proxy.publish_table(listener_with("new", "good")), ["route +new"]);
    assert_eq!(proxy.ack(Route), ["listener +l", PRELOAD_REMOVAL]);
}

const CLIENT_SECRET: &str = "oauth2/client_secret/login";

/// [`listener_with`] the routes `old`, which refer to an OIDC client's secret.
fn with_oidc_client(content: &str) -> XdsResources {
    let reference = SdsSecretConfig {
        name: CLIENT_SECRET.to_owned(),
        sds_config: Some(ConfigSource::default()),
    };
    let mut routes = Vec::new();
    put_field(&mut routes, 1, content.as_bytes());
    put_field(&mut routes, 2, &encode(&reference));
    let mut resources = listener_with("old", content);
    resources.of_mut(Route).insert(Arc::new(Resource::new("old", routes)));
    let secret = Resource::new(CLIENT_SECRET, encode(&reference));
    resources.of_mut(Secret).insert(Arc::new(secret));
    resources
}

#[test]
fn routes_with_a_new_oidc_client_are_sent_only_after_its_secret_is_accepted() {
    let mut proxy = serving();
    proxy.ack_all();
    assert_eq!(proxy.publish_table(with_oidc_client("2")), [PRELOAD]);
    let secret = format!("secret +{CLIENT_SECRET}");
    assert_eq!(proxy.subscribe(Secret, &[CLIENT_SECRET]), [secret]);
    assert_eq!(proxy.publish_table(with_oidc_client("3")), NONE);
    assert_eq!(proxy.ack(Listener), NONE);
    assert_eq!(proxy.ack(Secret), ["route +old", PRELOAD_REMOVAL]);

    proxy.ack_all();
    assert_eq!(proxy.publish_table(with_oidc_client("4")), ["route +old"]);
}

#[test]
fn routes_with_a_new_oidc_client_are_sent_directly_if_the_preload_listener_is_rejected() {
    let mut proxy = serving();
    proxy.ack_all();
    assert_eq!(proxy.publish_table(with_oidc_client("2")), [PRELOAD]);
    assert_eq!(proxy.nack(Listener, "unknown filter"), ["route +old", PRELOAD_REMOVAL]);
}

#[test]
fn proxy_starts_although_routes_with_a_new_oidc_client_wait_for_a_cluster() {
    let mut proxy = starting();
    proxy.subscribe(Cluster, &[]);
    proxy.ack(Cluster);
    proxy.wait(HOLD_LIMIT / 2);
    let mut resources = with_oidc_client("slow");
    *resources.of_mut(Cluster) = table(&["cluster slow 1"]).of(Cluster).clone();
    assert_eq!(proxy.publish_table(resources), ["cluster +slow"]);
    assert_eq!(proxy.ack(Route), NONE);
    assert_eq!(proxy.wait(HOLD_LIMIT / 2), [PRELOAD_REMOVAL, PRELOAD]);
}

#[test]
fn next_preload_listener_waits_for_the_reply_to_the_last() {
    let mut proxy = serving();
    assert_eq!(proxy.publish_table(listener_with("first", "1")), [PRELOAD]);
    assert_eq!(proxy.publish_table(listener_with("second", "1")), NONE);
    assert_eq!(proxy.ack(Listener), [PRELOAD]);
}

#[test]
fn listener_with_a_slow_preload_is_sent_although_a_burst_continues() {
    let mut proxy = serving();
    proxy.pacer = Some(Pacer::default());
    assert_eq!(proxy.publish_table(listener_with("old", "1")), NONE);
    assert_eq!(proxy.publish_table(listener_with("new", "1")), [PRELOAD]);
    assert_eq!(proxy.subscribe(Route, &["new"]), ["route +new"]);

    let mut change = 0;
    let mut continue_burst = |proxy: &mut FakeEnvoy, tenths_of_delay: u32| {
        for _ in 0..tenths_of_delay {
            change += 1;
            let later = listener_with(&format!("later-{change}"), "1");
            assert_eq!(proxy.publish_table(later), NONE);
            assert_eq!(proxy.wait(MAX_DELAY / 10), NONE);
        }
    };
    continue_burst(&mut proxy, 25);
    assert_eq!(proxy.ack(Listener), NONE);
    continue_burst(&mut proxy, 8);
    assert_eq!(proxy.ack(Route), ["listener +l", PRELOAD_REMOVAL]);
}

#[test]
fn restored_listener_is_preloaded_while_only_a_draining_one_has_its_routes() {
    let mut proxy = serving();
    assert_eq!(proxy.publish(&[]), ["listener -l"]);
    proxy.ack_all();

    assert_eq!(proxy.publish_table(listener_with("old", "1")), [PRELOAD]);
    assert_eq!(proxy.ack(Listener), ["listener +l", PRELOAD_REMOVAL]);
}

#[test]
fn listener_waits_for_the_reply_to_its_previous_version() {
    let mut proxy = serving();
    assert_eq!(proxy.publish(&["listener l 1"]), ["listener +l"]);
    assert_eq!(proxy.publish(&["listener l 2"]), NONE);
    assert_eq!(proxy.nack(Listener, "bad"), ["listener +l"]);
}

#[test]
fn listener_is_sent_directly_if_the_preload_listener_is_rejected() {
    let mut proxy = serving();
    proxy.publish_table(listener_with("new", "1"));
    assert_eq!(proxy.nack(Listener, "bad"), ["listener +l", PRELOAD_REMOVAL]);
}

/// Envoy acknowledges the cluster when it rejects other endpoints in the same response.
#[test]
fn routes_wait_until_the_first_endpoints_of_a_cluster_are_accepted() {
    let mut proxy = FakeEnvoy::new(XdsVariant::Delta);
    proxy.publish(&["route r 1"]);
    proxy.subscribe(Cluster, &[]);
    proxy.subscribe(Route, &["r"]);
    proxy.ack_all();

    proxy.publish(&["cluster a 1", "endpoints a 1", "endpoints bad 1", "route r 2 a"]);
    assert_eq!(proxy.subscribe(Endpoints, &["a", "bad"]), ["endpoints +a +bad"]);
    assert_eq!(proxy.ack(Cluster), NONE);
    assert_eq!(proxy.nack(Endpoints, "malformed"), ["endpoints +a", "endpoints +bad"]);
    proxy.ack(Endpoints);
    assert_eq!(proxy.nack(Endpoints, "malformed"), ["route +r"]);
}

#[test]
fn secret_that_returns_after_a_nack_is_resent_and_so_is_the_listener_that_failed_with_it() {
    let mut proxy = FakeEnvoy::new(XdsVariant::Delta);
    proxy.publish(&["listener l 1 s", "secret s good"]);
    proxy.subscribe(Listener, &[]);
    proxy.subscribe(Secret, &["s"]);
    proxy.ack_all();

    proxy.publish(&["listener l 2 s", "secret s bad"]);
    proxy.nack(Secret, "bad key");
    proxy.nack(Listener, "bad key");
    assert_eq!(proxy.publish(&["listener l 2 s", "secret s good"]), ["secret +s"]);
    assert_eq!(proxy.ack(Secret), ["listener +l"]);
}
