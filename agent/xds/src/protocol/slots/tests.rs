//! Pinned slots and their renewal, with a proxy that fails a test if a slot loses a filter that downloads keys.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::{Duration, Instant, SystemTime};

use envoy_types::pb::envoy::config::cluster::v3::Cluster;
use envoy_types::pb::envoy::config::core::v3::http_uri::HttpUpstreamType;
use envoy_types::pb::envoy::config::core::v3::{HttpUri, TypedExtensionConfig};
use envoy_types::pb::envoy::config::listener::v3::{Filter, FilterChain, Listener, filter};
use envoy_types::pb::envoy::config::route::v3::{Route, RouteConfiguration, VirtualHost};
use envoy_types::pb::envoy::extensions::filters::http::jwt_authn::v3 as jwt;
use envoy_types::pb::envoy::extensions::filters::http::router::v3::Router;
use envoy_types::pb::envoy::extensions::filters::network::http_connection_manager::v3 as hcm;
use envoy_types::pb::envoy::service::discovery::v3::DeltaDiscoveryRequest;
use envoy_types::pb::google::protobuf::Any;
use envoy_types::pb::google::rpc::Status;
use gateway_xds::message::decode::may_mention;
use gateway_xds::message::encode::{encode, pack};
use gateway_xds::table::{Resource, ResourceType, XdsResources};
use gateway_xds::{MetadataScope, UsualName, WireCache};
use proptest::prelude::*;
use prost::Message as _;

use super::pin::SlotPin;
use super::version;
use crate::cache::ServedSnapshot;
use crate::fake_envoy::{FakeEnvoy, RETENTION};
use crate::protocol::delta;
use crate::protocol::hold::HoldReason;
use crate::protocol::response::Push;
use crate::protocol::stream::{XdsStream, XdsVariant};

const SLOTS: usize = 24;
const JWT: &str = "envoy.filters.http.jwt_authn";

/// A version of the only JWT policy.
#[derive(Clone, Copy, Debug)]
struct Policy {
    audience: usize,
    key_server: Option<&'static str>,
}

const fn remote(audience: usize) -> Policy {
    Policy {
        audience,
        key_server: Some("keys"),
    }
}

const fn local(audience: usize) -> Policy {
    Policy {
        audience,
        key_server: None,
    }
}

fn jwt_filter(policy: Policy) -> Any {
    let mut provider = jwt::JwtProvider {
        audiences: vec![policy.audience.to_string()],
        ..Default::default()
    };
    if let Some(cluster) = policy.key_server {
        provider.jwks_source_specifier = Some(jwt::jwt_provider::JwksSourceSpecifier::RemoteJwks(jwt::RemoteJwks {
            http_uri: Some(HttpUri {
                http_upstream_type: Some(HttpUpstreamType::Cluster(cluster.to_owned())),
                ..Default::default()
            }),
            async_fetch: Some(jwt::JwksAsyncFetch::default()),
            ..Default::default()
        }));
    }
    let requires_type = Some(jwt::jwt_requirement::RequiresType::ProviderName("login".to_owned()));
    pack(&jwt::JwtAuthentication {
        providers: [("login".to_owned(), provider)].into(),
        requirement_map: [("login".to_owned(), jwt::JwtRequirement { requires_type })].into(),
        ..Default::default()
    })
}

fn listener(policy: Policy) -> Listener {
    let http_filter = |name: &str, config| hcm::HttpFilter {
        name: name.to_owned(),
        config_type: Some(hcm::http_filter::ConfigType::TypedConfig(config)),
        ..Default::default()
    };
    let manager = hcm::HttpConnectionManager {
        route_specifier: Some(hcm::http_connection_manager::RouteSpecifier::Rds(hcm::Rds {
            route_config_name: "http".to_owned(),
            ..Default::default()
        })),
        http_filters: vec![
            http_filter(JWT, jwt_filter(policy)),
            http_filter("envoy.filters.http.router", pack(&Router::default())),
        ],
        ..Default::default()
    };
    let filters = vec![Filter {
        name: "envoy.filters.network.http_connection_manager".to_owned(),
        config_type: Some(filter::ConfigType::TypedConfig(pack(&manager))),
    }];
    Listener {
        name: "http".to_owned(),
        default_filter_chain: Some(FilterChain {
            filters,
            ..Default::default()
        }),
        ..Default::default()
    }
}

/// A fleet with one route that has `policy`, and with these other `clusters`.
fn snapshot(policy: Policy, clusters: &[&str]) -> Arc<ServedSnapshot> {
    let requirement = jwt::per_route_config::RequirementSpecifier::RequirementName("login".to_owned());
    let config = pack(&jwt::PerRouteConfig {
        requirement_specifier: Some(requirement),
    });
    let routes = RouteConfiguration {
        name: "http".to_owned(),
        virtual_hosts: vec![VirtualHost {
            routes: vec![Route {
                typed_per_filter_config: [(JWT.to_owned(), config)].into(),
                ..Default::default()
            }],
            ..Default::default()
        }],
        ..Default::default()
    };

    let mut table = XdsResources::default();
    let mut add = |kind, name: &str, body| table.of_mut(kind).insert(Arc::new(Resource::new(name, body)));
    add(ResourceType::Listener, "http", encode(&listener(policy)));
    add(ResourceType::Route, "http", encode(&routes));
    for name in clusters.iter().copied().chain(policy.key_server) {
        let cluster = Cluster {
            name: name.to_owned(),
            ..Default::default()
        };
        add(ResourceType::Cluster, name, encode(&cluster));
    }
    let mut wire = WireCache::default();
    wire.set_slot_inputs(Some(Arc::default()));
    let sent = wire.update_with(&Arc::new(table), MetadataScope::None, "").resources;
    Arc::new(ServedSnapshot::new(Arc::from("key"), sent, SystemTime::UNIX_EPOCH))
}

/// The route configuration and the slots of an encoded listener.
fn names_in(listener: &[u8]) -> (String, Vec<String>) {
    let chain = Listener::decode(listener).unwrap().default_filter_chain.unwrap();
    let Some(filter::ConfigType::TypedConfig(config)) = &chain.filters[0].config_type else {
        panic!("the listener has no connection manager");
    };
    let manager = hcm::HttpConnectionManager::decode(config.value.as_slice()).unwrap();
    let Some(hcm::http_connection_manager::RouteSpecifier::Rds(rds)) = manager.route_specifier else {
        panic!("the listener has no RDS");
    };
    let slots = manager.http_filters.into_iter().filter(|filter| filter.disabled);
    (rds.route_config_name, slots.map(|slot| slot.name).collect())
}

fn provider_in(config: &Any) -> Option<jwt::JwtProvider> {
    if !config.type_url.ends_with("JwtAuthentication") {
        return None;
    }
    let filter = jwt::JwtAuthentication::decode(config.value.as_slice()).unwrap();
    filter.providers.into_values().next()
}

fn downloads(config: &Any) -> bool {
    provider_in(config).is_some_and(|provider| provider.jwks_source_specifier.is_some())
}

/// A proxy that accepts everything at once.
struct Proxy {
    stream: XdsStream,
    now: Instant,
    versions: BTreeMap<ResourceType, BTreeMap<String, String>>,
    /// The route configuration and the slots of each listener. All but the last one drain.
    listeners: Vec<(String, Vec<String>)>,
    routes: BTreeMap<String, Arc<Resource>>,
    /// The version and the config in each slot.
    slots: BTreeMap<String, (String, Any)>,
    drains: usize,
}

impl Proxy {
    fn start(policy: Policy) -> Self {
        let mut proxy = Self {
            stream: FakeEnvoy::new(XdsVariant::Delta).stream,
            now: Instant::now(),
            versions: BTreeMap::new(),
            listeners: Vec::new(),
            routes: BTreeMap::new(),
            slots: BTreeMap::new(),
            drains: 0,
        };
        proxy.reconnect_to(snapshot(policy, &[]));
        proxy
    }

    /// Connects to an agent that knows nothing but `snapshot`. The routes are reported late, as by a busy proxy.
    fn reconnect_to(&mut self, snapshot: Arc<ServedSnapshot>) {
        self.stream = XdsStream::new(self.stream.options);
        self.stream.supports_slots = true;
        self.stream.on_snapshot(snapshot);
        let listeners = self.listeners.clone();
        for kind in [ResourceType::Cluster, ResourceType::Listener] {
            self.report(kind, Vec::new());
        }
        if !listeners.is_empty() {
            self.report(
                ResourceType::Route,
                listeners.iter().map(|(routes, _)| routes.clone()).collect(),
            );
            let versions = self.slots.iter();
            let request = DeltaDiscoveryRequest {
                resource_names_subscribe: listeners.into_iter().flat_map(|(_, slots)| slots).collect(),
                initial_resource_versions: versions
                    .map(|(name, (version, _))| (name.clone(), version.clone()))
                    .collect(),
                ..Default::default()
            };
            self.stream.on_slot_request(&request, self.now);
        }
        self.exchange();
    }

    fn reconnect(&mut self) {
        self.reconnect_to(self.stream.published.clone().unwrap());
    }

    fn report(&mut self, kind: ResourceType, names: Vec<String>) {
        let versions = self.versions.entry(kind).or_default().clone();
        let request = DeltaDiscoveryRequest {
            resource_names_subscribe: names,
            initial_resource_versions: versions.into_iter().collect(),
            ..Default::default()
        };
        delta::on_request(&mut self.stream, kind, &request, self.now);
        self.exchange();
        if kind == ResourceType::Listener {
            self.wait(Duration::from_secs(3));
        }
    }

    fn apply(&mut self, policy: Policy) {
        self.stream.on_snapshot(snapshot(policy, &[]));
        self.wait(Duration::ZERO);
        self.wait(Duration::from_secs(1));
        assert_eq!(self.enforced_audience(), policy.audience.to_string());
    }

    fn wait(&mut self, time: Duration) {
        self.now += time;
        self.exchange();
    }

    /// Lets all waits end, and drops the draining listeners.
    fn rest(&mut self) {
        while self.listeners.len() > 1 {
            let (routes, slots) = self.listeners.remove(0);
            self.routes.remove(&routes);
            self.versions.entry(ResourceType::Route).or_default().remove(&routes);
            self.slots.retain(|name, _| !slots.contains(name));
            let unsubscribe = |names| DeltaDiscoveryRequest {
                resource_names_unsubscribe: names,
                ..Default::default()
            };
            let routes = unsubscribe(vec![routes]);
            delta::on_request(&mut self.stream, ResourceType::Route, &routes, self.now);
            self.stream.on_slot_request(&unsubscribe(slots), self.now);
        }
        for _ in 0..3 {
            self.wait(RETENTION);
        }
    }

    fn exchange(&mut self) {
        let acknowledgement = |response_nonce| DeltaDiscoveryRequest {
            response_nonce,
            ..Default::default()
        };
        loop {
            if let Some(push) = self.stream.poll(self.now) {
                self.load(&push);
                delta::on_request(&mut self.stream, push.kind, &acknowledgement(push.nonce), self.now);
            } else if let Some(response) = self.stream.next_slot_response() {
                for slot in response.resources {
                    let filter = TypedExtensionConfig::decode(slot.resource.unwrap().value.as_slice()).unwrap();
                    let config = filter.typed_config.unwrap();
                    if let Some((_, old)) = self.slots.insert(slot.name, (slot.version, config.clone())) {
                        assert!(old == config || !downloads(&old), "{} lost its filter", filter.name);
                    }
                }
                self.stream.on_slot_request(&acknowledgement(response.nonce), self.now);
            } else {
                return;
            }
        }
    }

    fn load(&mut self, push: &Push) {
        for name in &push.removals {
            self.versions.entry(push.kind).or_default().remove(&**name);
        }
        for resource in &push.resources {
            let suffix = push.version_suffixes.get(&resource.name).map_or("", String::as_str);
            let versions = self.versions.entry(push.kind).or_default();
            versions.insert(resource.name.to_string(), resource.version_info() + suffix);
            if push.kind == ResourceType::Route {
                self.routes.insert(resource.name.to_string(), Arc::clone(resource));
            } else if push.kind == ResourceType::Listener {
                let (routes, slots) = names_in(&resource.body);
                let is_new = self.listeners.iter().all(|(earlier, _)| *earlier != routes);
                assert!(is_new, "the listener returned to {routes}");
                self.drains += usize::from(!self.listeners.is_empty());
                self.listeners.push((routes.clone(), slots.clone()));
                let subscribe = |names| DeltaDiscoveryRequest {
                    resource_names_subscribe: names,
                    ..Default::default()
                };
                self.stream.on_slot_request(&subscribe(slots), self.now);
                let routes = subscribe(vec![routes]);
                delta::on_request(&mut self.stream, ResourceType::Route, &routes, self.now);
            }
        }
    }

    /// The audience of the filter in the slot that the route names.
    fn enforced_audience(&self) -> String {
        let (routes, slots) = self.listeners.last().unwrap();
        let named = slots.iter().find(|slot| may_mention(&self.routes[routes].body, slot));
        let (_, config) = &self.slots[named.unwrap()];
        provider_in(config).unwrap().audiences.concat()
    }

    fn downloading(&self) -> usize {
        self.slots.values().filter(|(_, config)| downloads(config)).count()
    }

    fn clusters(&self) -> Vec<&str> {
        let names = self.versions[&ResourceType::Cluster].keys();
        names.map(|name| UsualName::of(name).as_str()).collect()
    }

    /// Gives the slots the versions of a build that didn't mark them.
    fn remove_marks(&mut self) {
        for (version, _) in self.slots.values_mut() {
            if let (Some(hash), _) = version::parse_slot(version) {
                *version = format!("{hash:016x}");
            }
        }
    }
}

#[test]
fn replaced_filter_stays_in_its_slot_only_if_it_downloads_keys() {
    let mut proxy = Proxy::start(remote(0));
    proxy.apply(local(1));
    proxy.apply(local(2));
    proxy.reconnect();
    proxy.rest();
    let free = proxy.slots.values().filter(|(version, _)| version == version::FREE);
    assert_eq!((proxy.downloading(), free.count()), (1, SLOTS - 2));
}

#[test]
fn routes_wait_for_their_filter_without_a_limit_and_are_reported_as_held_then_as_rejected() {
    let mut proxy = Proxy::start(local(0));
    proxy.stream.on_snapshot(snapshot(local(1), &[]));
    assert_eq!(proxy.stream.poll(proxy.now), None);
    let filter = proxy.stream.next_slot_response().unwrap();

    proxy.wait(RETENTION * 100);
    assert_eq!(proxy.enforced_audience(), "0");
    assert_eq!(proxy.stream.settled(ResourceType::Route), None);
    let (kind, _, hold) = proxy.stream.held().next().unwrap();
    assert_eq!(kind, ResourceType::Route);
    assert!(matches!(hold.because, HoldReason::FilterNotAcknowledged(_)));

    let rejection = DeltaDiscoveryRequest {
        response_nonce: filter.nonce,
        error_detail: Some(Status::default()),
        ..Default::default()
    };
    proxy.stream.on_slot_request(&rejection, proxy.now);
    proxy.exchange();
    assert_eq!(proxy.enforced_audience(), "0");
    assert!(proxy.stream.is_rejecting(ResourceType::Route));
}

#[test]
fn undone_edit_returns_to_its_slot_also_on_another_stream() {
    let mut proxy = Proxy::start(remote(0));
    for audience in [1, 0, 1, 0] {
        proxy.apply(remote(audience));
        proxy.reconnect();
        proxy.rest();
    }
    assert_eq!(proxy.downloading(), 2);
}

#[test]
fn undone_edit_downloads_its_keys_again_if_their_server_was_gone_for_the_drain_time() {
    let mut proxy = Proxy::start(remote(0));
    proxy.apply(local(1));
    proxy.apply(remote(0));
    assert_eq!(proxy.downloading(), 1);

    proxy.apply(local(1));
    proxy.rest();
    proxy.apply(remote(0));
    assert_eq!(proxy.downloading(), 2);

    proxy.apply(local(1));
    proxy.rest();
    proxy.reconnect_to(snapshot(remote(0), &[]));
    assert_eq!(proxy.downloading(), 3);
}

#[test]
fn replaced_filter_keeps_its_key_server_and_no_other_cluster_across_streams() {
    let mut proxy = Proxy::start(remote(0));
    proxy.reconnect_to(snapshot(local(1), &["backend"]));
    proxy.reconnect();
    proxy.apply(local(1));
    proxy.rest();
    assert_eq!(proxy.clusters(), ["keys"]);
}

#[test]
fn full_listener_drains_once_and_takes_its_filters_and_key_servers_along() {
    let mut proxy = Proxy::start(Policy {
        audience: 0,
        key_server: Some("first-keys"),
    });
    for audience in 1..SLOTS {
        proxy.apply(remote(audience));
    }
    assert_eq!((proxy.downloading(), proxy.drains), (SLOTS, 0));

    proxy.apply(remote(SLOTS));
    assert_eq!(proxy.stream.take_renewed_routes().len(), 1);
    proxy.reconnect();
    proxy.rest();
    proxy.reconnect();
    assert_eq!((proxy.downloading(), proxy.slots.len(), proxy.drains), (1, SLOTS, 1));
    assert_eq!(proxy.clusters(), ["keys"]);

    let published = Arc::clone(&proxy.stream.published.as_ref().unwrap().table);
    for kind in [ResourceType::Listener, ResourceType::Route] {
        assert_eq!(proxy.stream.settled(kind), Some(published.of(kind).version_info()));
        let reported = proxy.versions[&kind].values().next().unwrap();
        let resource = published.of(kind).iter().next().unwrap();
        assert_eq!(version::published_version(reported), resource.version_info());
    }
}

#[test]
fn slots_of_an_earlier_build_are_pinned_unless_the_snapshot_shows_their_filter() {
    let mut proxy = Proxy::start(remote(0));
    proxy.apply(local(1));
    proxy.apply(local(2));
    proxy.remove_marks();
    proxy.reconnect();
    proxy.rest();

    let pins = proxy.slots.values().map(|(version, _)| version::parse_slot(version));
    let unknown = pins.filter(|(_, pin)| *pin == SlotPin::Unknown);
    assert_eq!((unknown.count(), proxy.downloading(), proxy.drains), (2, 1, 0));
    assert!(proxy.clusters().is_empty());
}

#[test]
fn version_of_a_slot_shows_its_pin_and_one_of_another_control_plane_is_pinned() {
    let filter = Resource::new("filter", "config");
    let servers = BTreeSet::from(["a/b~~0123456789ab".to_owned(), "c_443".to_owned()]);
    for pin in [SlotPin::None, SlotPin::Downloads(servers), SlotPin::Unknown] {
        let parsed = version::parse_slot(&version::of_slot(&filter, &pin));
        assert_eq!(parsed, (Some(filter.version), pin));
    }
    for foreign in ["", "+", "version 1"] {
        assert_eq!(version::parse_slot(foreign), (None, SlotPin::Unknown));
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(8))]

    #[test]
    fn any_edits_and_reconnects_are_enforced_and_replace_no_filter_that_downloads(
        steps in prop::collection::vec((0..60_usize, 0..12_u8), 80),
    ) {
        let mut proxy = Proxy::start(local(0));
        for (audience, action) in steps {
            match action {
                0 => proxy.apply(local(audience)),
                1 => proxy.reconnect_to(snapshot(remote(audience), &[])),
                2 => proxy.rest(),
                3 => {
                    proxy.remove_marks();
                    proxy.reconnect();
                }
                _ => proxy.apply(remote(audience)),
            }
        }
        prop_assert!(proxy.drains <= 80 / (SLOTS - 1));
    }
}
