//! Keeps a listener from serving before Envoy has accepted its routes.
//!
//! Envoy requests routes and secrets only for a listener that it has. If it rejects any response of such a type, every
//! listener that waits for that type starts to serve without them. So the agent first sends the *preload listener*, which
//! requests the same routes, filter slots and secrets. The real listener follows when they are accepted, and shares them.
//!
//! The preload listener binds no port. It also waits for scoped routes, which the agent never sends. So it never leaves
//! the warming state, and Envoy removes it without a drain. A starting Envoy opens no port while it has such a listener,
//! so there the real listeners go out at once, beside an empty preload listener.
//!
//! Its responses are not part of a snapshot: they have their own nonces, and the ledger doesn't show them.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::sync::Arc;
use std::time::Instant;

use envoy_types::pb::envoy::config::core::v3::config_source::ConfigSourceSpecifier;
use envoy_types::pb::envoy::config::core::v3::socket_address::PortSpecifier;
use envoy_types::pb::envoy::config::core::v3::{
    Address, AggregatedConfigSource, ApiVersion, ConfigSource, SocketAddress, address,
};
use envoy_types::pb::envoy::config::listener::v3::{Filter, FilterChain, Listener};
use envoy_types::pb::envoy::extensions::filters::http::router::v3::Router;
use envoy_types::pb::envoy::extensions::filters::network::http_connection_manager::v3 as hcm;
use envoy_types::pb::google::protobuf::{BoolValue, Duration as ProtoDuration};
use gateway_xds::message::encode::{encode, pack};
use gateway_xds::table::{Resource, ResourceType};
use hcm::http_connection_manager::RouteSpecifier;
use hcm::scoped_routes::scope_key_builder::{FragmentBuilder, fragment_builder};
use hcm::scoped_routes::{ConfigSpecifier, ScopeKeyBuilder};
use prost::Message as _;

use crate::cache::Snapshot;
use crate::filter_chain::{encoded_chains, is_udp, manager_filter, manager_with_rds, with_distinct_matches};
use crate::protocol::gate::BUSY_LIMIT;
use crate::protocol::hold::{Hold, HoldReason};
use crate::protocol::push::Push;
use crate::protocol::references::mentioned;
use crate::protocol::stream::{ResendPolicy, TypeState, XdsStream};

/// The name of the preload listener.
pub(crate) const NAME: &str = "envoy-gateway-preload";

/// What one proxy has of the preload listener.
#[derive(Debug, Default)]
pub(super) struct Preload {
    phase: Phase,
    /// The nonce of the response that the proxy has yet to reply to.
    in_flight: Option<String>,
    /// When the start of the proxy is no longer delayed.
    pub(super) deadline: Option<Instant>,
}

#[derive(Debug, Default, PartialEq, Eq)]
enum Phase {
    #[default]
    Absent,
    /// The proxy has no listeners yet.
    BeforeStart,
    /// The empty preload listener has kept the proxy from starting since then.
    DelayingStart(Instant),
    /// It stands in for these versions of listeners. It has none if it is from an earlier stream.
    Loading(ListenerVersions),
}

type ListenerVersions = BTreeMap<Arc<str>, u64>;

/// A filter chain of the preload listener, and what it makes Envoy request.
struct PreloadChain {
    chain: FilterChain,
    requests: Vec<(ResourceType, Arc<str>)>,
}

impl Preload {
    /// Whether the proxy has replied to a preload listener for this version of `listener`.
    fn has_loaded(&self, listener: &Resource) -> bool {
        let Phase::Loading(versions) = &self.phase else {
            return false;
        };
        self.in_flight.is_none() && versions.get(&listener.name) == Some(&listener.version)
    }
}

impl XdsStream {
    /// Notes the reply to the response `nonce`, and returns whether that had the preload listener. After a NACK the
    /// listeners go out without preloading, and Envoy rejects the one at fault.
    pub(crate) fn on_preload_reply(&mut self, nonce: &str) -> bool {
        self.preload.in_flight.take_if(|sent| sent == nonce).is_some()
    }

    /// Reads from the `versions` of the listeners that the proxy connects with whether it is starting.
    pub(super) fn note_reported_listeners(&mut self, versions: &HashMap<String, String>) {
        if !self.supports_preload {
            return;
        }
        self.preload.phase = match versions.get(NAME) {
            Some(version) if *version == preload_listener(Vec::new()).version_info() => Phase::BeforeStart,
            Some(_) => Phase::Loading(ListenerVersions::new()),
            None if versions.is_empty() => Phase::BeforeStart,
            None => Phase::Absent,
        };
    }

    /// The response that must come before the first listeners of a starting proxy.
    pub(crate) fn delay_start(&mut self, now: Instant) -> Option<Push> {
        if self.preload.phase != Phase::BeforeStart || self.snapshot.is_none() {
            return None;
        }
        self.preload.phase = Phase::DelayingStart(now);
        self.send_preload(Some(preload_listener(Vec::new())))
    }

    /// The next change of the preload listener. Call it when [`Self::poll`] has nothing.
    pub(crate) fn poll_preload(&mut self, now: Instant) -> Option<Push> {
        let snapshot = Arc::clone(self.snapshot.as_ref()?);
        self.preload.deadline = None;
        if let Phase::DelayingStart(since) = self.preload.phase {
            self.preload.deadline = self.start_delay_end(since).filter(|until| now < *until);
            if self.preload.deadline.is_some() {
                return None;
            }
        }

        let waiting = self.listeners_to_preload(&snapshot);
        if waiting.is_empty() {
            let was_absent = std::mem::take(&mut self.preload.phase) == Phase::Absent;
            return if was_absent { None } else { self.send_preload(None) };
        }

        let versions = waiting
            .iter()
            .map(|listener| (Arc::clone(&listener.name), listener.version));
        let phase = Phase::Loading(versions.collect());
        if phase == self.preload.phase {
            return None;
        }
        self.preload.phase = phase;
        let mut chains = Vec::new();
        for listener in &waiting {
            let of_listener = self.preload_chains(listener, &snapshot);
            chains.extend(of_listener.into_iter().map(|preloaded| preloaded.chain));
        }
        self.send_preload(Some(preload_listener(chains)))
    }

    /// The holds on the changed listeners that need a route configuration or secret which the proxy hasn't requested.
    pub(super) fn wait_for_preload(&self, snapshot: &Snapshot) -> BTreeMap<Arc<str>, Hold> {
        let mut holds = BTreeMap::new();
        let is_starting = matches!(self.preload.phase, Phase::BeforeStart | Phase::DelayingStart(_));
        let Some(listeners) = self.types.get(&ResourceType::Listener) else {
            return holds;
        };
        if !self.supports_preload || is_starting {
            return holds;
        }

        let is_requested = |(kind, name): &(ResourceType, Arc<str>)| {
            self.types.get(kind).is_some_and(|state| state.subscription.wants(name))
        };
        for name in &listeners.dirty {
            if let Some(listener) = snapshot.table.of(ResourceType::Listener).get(name)
                && !self.preload.has_loaded(listener)
            {
                let chains = self.preload_chains(listener, snapshot);
                if !chains.iter().flat_map(|chain| &chain.requests).all(is_requested) {
                    holds.insert(Arc::clone(name), Hold::on_update(HoldReason::NotPreloaded, None));
                }
            }
        }
        holds
    }

    /// When a proxy whose start has been delayed `since` then may start at the latest; `None` if it may start now.
    fn start_delay_end(&self, since: Instant) -> Option<Instant> {
        // Without its routes, a listener responds to every request with 404.
        let routes = self.types.get(&ResourceType::Route);
        if routes.is_some_and(|routes| routes.lacks_a_resource() || !routes.rejected.is_empty()) {
            return Some(since + BUSY_LIMIT);
        }

        let listeners = self.types.get(&ResourceType::Listener)?;
        let is_changing = listeners.owes_response || !listeners.dirty.is_empty() || !listeners.in_flight.is_empty();
        let mut rejections = self.types.values().flat_map(|state| state.rejected.values());
        // What is retried at a time only waits for its port.
        let is_rejecting = rejections.any(|rejected| !matches!(rejected.retry, ResendPolicy::At(_)));
        let is_incomplete = is_changing || is_rejecting || self.types.values().any(TypeState::lacks_a_resource);
        is_incomplete.then_some(since + self.options.hold_limit)
    }

    /// The held listeners that wait for the preload listener, or for what that has requested for them.
    fn listeners_to_preload(&self, snapshot: &Snapshot) -> Vec<Arc<Resource>> {
        let mut waiting = Vec::new();
        let Some(listeners) = self.types.get(&ResourceType::Listener) else {
            return waiting;
        };
        for (name, hold) in &listeners.held {
            let is_loading = matches!(&self.preload.phase, Phase::Loading(versions) if versions.contains_key(name));
            if is_loading || hold.because == HoldReason::NotPreloaded {
                waiting.extend(snapshot.table.of(ResourceType::Listener).get(name).cloned());
            }
        }
        waiting
    }

    /// A chain for each filter chain of `listener` that needs routes or secrets, and that the proxy doesn't have.
    fn preload_chains(&self, listener: &Resource, snapshot: &Snapshot) -> Vec<PreloadChain> {
        let known = self.types.get(&ResourceType::Listener).map(|state| &state.known);
        let older = known.and_then(|known| known.get(&listener.name));
        let mut unchanged = HashSet::new();
        if let Some(older) = older {
            unchanged.extend(encoded_chains(&older.body));
        }

        // The TCP listener beside a QUIC listener has the same secrets.
        let has_secrets = !is_udp(&listener.body);
        encoded_chains(&listener.body)
            .filter(|chain| !unchanged.contains(chain))
            .filter_map(|chain| preload_chain(chain, has_secrets, snapshot))
            .collect()
    }

    /// The response that sets or removes the preload listener.
    fn send_preload(&mut self, listener: Option<Resource>) -> Option<Push> {
        let push = self.extra_push(ResourceType::Listener, NAME, listener)?;
        self.preload.in_flight = Some(push.nonce.clone());
        Some(push)
    }
}

impl TypeState {
    /// Whether the proxy has requested a resource that it has neither accepted nor rejected in any version.
    fn lacks_a_resource(&self) -> bool {
        let is_unsent = self.dirty.iter().any(|name| self.known.get(name).is_none());
        is_unsent || self.changes_in_flight().any(|change| change.before.is_none())
    }
}

/// The chain that requests what the `encoded` one does, if that is anything.
fn preload_chain(encoded: &[u8], has_secrets: bool, snapshot: &Snapshot) -> Option<PreloadChain> {
    // The agent encoded it, so it decodes.
    let source = FilterChain::decode(encoded).ok()?;
    let mut chain = FilterChain::default();
    let mut requests = Vec::new();

    if let Some((manager, name)) = manager_with_rds(&source)
        && let Some(routes) = snapshot.table.of(ResourceType::Route).get(&name)
    {
        let mut slots = manager.http_filters;
        slots.retain(|filter| {
            matches!(
                filter.config_type,
                Some(hcm::http_filter::ConfigType::ConfigDiscovery(_))
            )
        });
        // The statistics of a route configuration have the prefix of the first manager that requests it.
        chain.filters = vec![minimal_manager(manager.stat_prefix, manager.route_specifier, slots)];
        requests.push((ResourceType::Route, Arc::clone(&routes.name)));
    }

    if has_secrets && let Some(socket) = source.transport_socket {
        let secrets = snapshot.table.of(ResourceType::Secret);
        let secret_name = |name: &str| Some(Arc::clone(&secrets.get(name)?.name));
        for name in mentioned(&socket.encode_to_vec(), secret_name) {
            requests.push((ResourceType::Secret, name));
        }
        chain.transport_socket = Some(socket);
    }
    (!requests.is_empty()).then_some(PreloadChain { chain, requests })
}

fn preload_listener(chains: Vec<FilterChain>) -> Resource {
    // An address for documentation (RFC 5737), which no real listener has.
    let unused_address = SocketAddress {
        address: "192.0.2.0".to_owned(),
        port_specifier: Some(PortSpecifier::PortValue(1)),
        ..SocketAddress::default()
    };
    let never_warm = FilterChain {
        filters: vec![minimal_manager(NAME.to_owned(), Some(unanswered_routes()), Vec::new())],
        ..FilterChain::default()
    };
    let listener = Listener {
        name: NAME.to_owned(),
        stat_prefix: NAME.to_owned(),
        address: Some(Address {
            address: Some(address::Address::SocketAddress(unused_address)),
        }),
        bind_to_port: Some(BoolValue { value: false }),
        filter_chains: with_distinct_matches(chains),
        default_filter_chain: Some(never_warm),
        ..Listener::default()
    };
    Resource::new(NAME, encode(&listener))
}

/// A connection manager with only these `routes`, the `slots` and the router.
fn minimal_manager(stat_prefix: String, routes: Option<RouteSpecifier>, slots: Vec<hcm::HttpFilter>) -> Filter {
    let mut http_filters = slots;
    http_filters.push(hcm::HttpFilter {
        name: "envoy.filters.http.router".to_owned(),
        config_type: Some(hcm::http_filter::ConfigType::TypedConfig(pack(&Router::default()))),
        ..hcm::HttpFilter::default()
    });
    manager_filter(encode(&hcm::HttpConnectionManager {
        stat_prefix,
        route_specifier: routes,
        http_filters,
        ..hcm::HttpConnectionManager::default()
    }))
}

/// Routes that Envoy waits for without a limit. The agent serves no scoped routes, so no NACK can end that wait.
fn unanswered_routes() -> RouteSpecifier {
    let ads = ConfigSource {
        resource_api_version: ApiVersion::V3.into(),
        initial_fetch_timeout: Some(ProtoDuration::default()),
        config_source_specifier: Some(ConfigSourceSpecifier::Ads(AggregatedConfigSource {})),
        ..ConfigSource::default()
    };
    let header = fragment_builder::HeaderValueExtractor {
        name: NAME.to_owned(),
        extract_type: Some(fragment_builder::header_value_extractor::ExtractType::Index(0)),
        ..fragment_builder::HeaderValueExtractor::default()
    };
    RouteSpecifier::ScopedRoutes(hcm::ScopedRoutes {
        name: NAME.to_owned(),
        scope_key_builder: Some(ScopeKeyBuilder {
            fragments: vec![FragmentBuilder {
                r#type: Some(fragment_builder::Type::HeaderValueExtractor(header)),
            }],
        }),
        rds_config_source: Some(ads.clone()),
        config_specifier: Some(ConfigSpecifier::ScopedRds(hcm::ScopedRds {
            scoped_rds_config_source: Some(ads),
            ..hcm::ScopedRds::default()
        })),
    })
}
