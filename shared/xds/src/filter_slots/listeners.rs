//! Gives a fleet's listeners their slots, and every other setting that a route could otherwise add or remove.

use std::collections::BTreeMap;
use std::sync::Arc;

use prost::Message as _;
use xxhash_rust::xxh3::xxh3_64;

use super::kinds::unpack;
use super::plan::{ManagerFilters, ManagerLayout, layout, reads_processor_state};
use crate::filter_hash::without_hashes;
use crate::listener::{client_settings, inspect_tls};
use crate::message::edit::encode_edited;
use crate::message::pb::core::address::Address;
use crate::message::pb::core::socket_address::PortSpecifier;
use crate::message::pb::hcm::HttpConnectionManager;
use crate::message::pb::hcm::http_connection_manager::RouteSpecifier;
use crate::message::pb::listener::filter::ConfigType;
use crate::message::pb::listener::{FilterChain, Listener};
use crate::table::hashed_name::NameHash;
use crate::table::slot_plan::SlotInputs;
use crate::table::{FleetSlots, Resource, ResourceType, XdsResources};

/// What is kept from one version of a fleet to the next. An empty one gives the same result, only slower.
#[derive(Clone, Debug, Default)]
pub(crate) struct SlotCache {
    inputs: Arc<SlotInputs>,
    listeners: BTreeMap<Arc<str>, CachedListener>,
    /// By the listed name of the route configuration.
    layouts: BTreeMap<String, Arc<CachedLayout>>,
}

#[derive(Clone, Debug)]
struct CachedListener {
    source: Arc<Resource>,
    /// Its connection managers, by the name of their route configuration.
    managers: Arc<[(String, ManagerFilters)]>,
    /// The listener with slots, and the hashes of the layouts in it.
    sent: Arc<Resource>,
    hashes: Vec<NameHash>,
}

#[derive(Debug)]
struct CachedLayout {
    manager: ManagerFilters,
    routes_version: u64,
    layout: ManagerLayout,
}

impl SlotCache {
    /// The `listed` resources with slots. Their route configurations are only safe to send after `SlotPlan::bind`.
    pub(crate) fn with_slots(&mut self, listed: &Arc<XdsResources>, inputs: &Arc<SlotInputs>) -> XdsResources {
        if self.inputs != *inputs {
            self.inputs = Arc::clone(inputs);
            self.listeners.clear();
        }
        self.read_listeners(listed);
        self.update_layouts(listed);

        let mut wire = XdsResources::clone(listed);
        let mut plans = BTreeMap::new();
        for (listed_name, cached) in &self.layouts {
            let Some(routes) = listed.of(ResourceType::Route).get(listed_name) else {
                continue;
            };
            let ManagerLayout { hash, plan, .. } = &cached.layout;
            let name: Arc<str> = route_config_name(listed_name, *hash).into();
            plans.insert(Arc::clone(&name), Arc::clone(plan));
            wire.of_mut(ResourceType::Route).remove(listed_name);
            wire.of_mut(ResourceType::Route).insert(Arc::new(Resource {
                name,
                version: routes.version ^ hash.0 ^ plan.version(),
                body: routes.body.clone(),
            }));
        }

        for listener in self.listeners.values_mut() {
            let layouts = listener.managers.iter().filter_map(|(name, _)| self.layouts.get(name));
            let hashes: Vec<NameHash> = layouts.map(|cached| cached.layout.hash).collect();
            if listener.hashes != hashes {
                let body = write_listener(&listener.source.body, &self.layouts, inputs);
                listener.sent = Arc::new(Resource::new(Arc::clone(&listener.source.name), body));
                listener.hashes = hashes;
            }
            wire.of_mut(ResourceType::Listener).insert(Arc::clone(&listener.sent));
        }
        wire.slots = Some(Arc::new(FleetSlots {
            inputs: Arc::clone(inputs),
            plans,
            listed: Arc::clone(listed),
        }));
        wire
    }

    fn read_listeners(&mut self, listed: &XdsResources) {
        let sources = listed.of(ResourceType::Listener);
        self.listeners.retain(|name, cached| {
            sources
                .get(name)
                .is_some_and(|source| source.version == cached.source.version)
        });
        for source in sources.iter() {
            self.listeners
                .entry(Arc::clone(&source.name))
                .or_insert_with(|| CachedListener {
                    source: Arc::clone(source),
                    managers: read_managers(&source.body, &self.inputs).into(),
                    sent: Arc::clone(source),
                    hashes: Vec::new(),
                });
        }
    }

    fn update_layouts(&mut self, listed: &XdsResources) {
        let mut managers: BTreeMap<&String, ManagerFilters> = BTreeMap::new();
        for (name, manager) in self.listeners.values().flat_map(|listener| listener.managers.iter()) {
            managers
                .entry(name)
                .and_modify(|first| first.is_repeated = true)
                .or_insert_with(|| manager.clone());
        }

        let mut previous = std::mem::take(&mut self.layouts);
        for (name, manager) in managers {
            let Some(routes) = listed.of(ResourceType::Route).get(name) else {
                continue;
            };
            let cached = match previous.remove(name) {
                Some(cached) if cached.routes_version == routes.version && cached.manager == manager => cached,
                _ => Arc::new(CachedLayout {
                    layout: layout(&manager, &routes.body),
                    manager,
                    routes_version: routes.version,
                }),
            };
            self.layouts.insert(name.clone(), cached);
        }
    }
}

fn route_config_name(listed_name: &str, hash: NameHash) -> String {
    format!("{}{hash}", without_hashes(listed_name))
}

/// The name of the route configuration of `chain`, and its connection manager with the settings that any route may need.
fn standing_manager(chain: &FilterChain, inputs: &SlotInputs) -> Option<(String, HttpConnectionManager)> {
    let ConfigType::TypedConfig(config) = chain.filters.last()?.config_type.as_ref()? else {
        return None;
    };
    let mut manager: HttpConnectionManager = unpack(config)?;
    let RouteSpecifier::Rds(rds) = manager.route_specifier.as_ref()? else {
        return None;
    };
    let name = rds.route_config_name.clone();
    if manager.local_reply_config.is_none() {
        manager.local_reply_config = inputs.local_replies.get(without_hashes(&name)).cloned();
    }
    Some((name, manager))
}

fn read_managers(encoded: &[u8], inputs: &SlotInputs) -> Vec<(String, ManagerFilters)> {
    let Ok(listener) = Listener::decode(encoded) else {
        return Vec::new();
    };
    let reads_processor_state = reads_processor_state(encoded);
    let mut managers = Vec::new();
    for chain in listener.filter_chains.iter().chain(&listener.default_filter_chain) {
        let Some((name, mut manager)) = standing_manager(chain, inputs) else {
            continue;
        };
        let filters = std::mem::take(&mut manager.http_filters);
        let settings = [
            without_hashes(&name).into(),
            client_settings::of_listener(&listener),
            client_settings::of_chain(chain),
            client_settings::of_manager(&manager),
        ];
        let settings = xxh3_64(&settings.concat());
        managers.push((
            name,
            ManagerFilters {
                filters,
                settings,
                reads_processor_state,
                is_repeated: false,
            },
        ));
    }
    managers
}

fn write_listener(encoded: &[u8], layouts: &BTreeMap<String, Arc<CachedLayout>>, inputs: &SlotInputs) -> Vec<u8> {
    let Ok(mut listener) = Listener::decode(encoded) else {
        return encoded.to_vec();
    };
    if listener.udp_listener_config.is_none() && port(&listener).is_some_and(|port| inputs.mixed_ports.contains(&port))
    {
        inspect_tls(&mut listener, &[]);
    }
    for chain in listener
        .filter_chains
        .iter_mut()
        .chain(&mut listener.default_filter_chain)
    {
        let Some((name, mut manager)) = standing_manager(chain, inputs) else {
            continue;
        };
        let Some(cached) = layouts.get(&name) else { continue };
        if let Some(RouteSpecifier::Rds(rds)) = &mut manager.route_specifier {
            rds.route_config_name = route_config_name(&name, cached.layout.hash);
        }
        manager.http_filters = cached.layout.http_filters();
        if let Some(filter) = chain.filters.last_mut()
            && let Some(ConfigType::TypedConfig(config)) = &mut filter.config_type
        {
            config.value = encode_edited(&config.value, &manager);
        }
    }
    encode_edited(encoded, &listener)
}

fn port(listener: &Listener) -> Option<u32> {
    let Address::SocketAddress(socket) = listener.address.as_ref()?.address.as_ref()? else {
        return None;
    };
    match socket.port_specifier.as_ref()? {
        PortSpecifier::PortValue(port) => Some(*port),
        PortSpecifier::NamedPort(_) => None,
    }
}
