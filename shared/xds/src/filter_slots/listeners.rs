//! Gives a fleet's listeners their slots, and every other setting that a route could otherwise add or remove.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use prost::Message as _;
use rustc_hash::FxHashMap;
use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed};

use super::kinds::{unpack, with_slot_sources};
use super::plan::{ManagerFilters, ManagerLayout, ManagerUse, layout, reads_processor_state};
use crate::listener::{client_settings, inspect_tls};
use crate::message::decode::{fields, without_fields};
use crate::message::edit::encode_edited;
use crate::message::encode::put_field;
use crate::message::pb::core::address::Address;
use crate::message::pb::core::socket_address::PortSpecifier;
use crate::message::pb::hcm::http_connection_manager::RouteSpecifier;
use crate::message::pb::hcm::{HttpConnectionManager, LocalReplyConfig};
use crate::message::pb::listener::filter::ConfigType;
use crate::message::pb::listener::{FilterChain, Listener};
use crate::table::hashed_name::{NameHash, PlainName};
use crate::table::slot_plan::{SlotInputs, SlotPlan};
use crate::table::{FleetSlots, Resource, ResourceType, ResourcesOfType, XdsResources};

/// The field numbers of `Listener.filter_chains` and `Listener.default_filter_chain`.
const CHAIN_FIELDS: [u32; 2] = [3, 25];

/// What is kept from one version of a fleet to the next. An empty one gives the same result, only slower.
///
/// Only a changed filter chain is decoded, because a listener can have thousands.
#[derive(Clone, Debug, Default)]
pub(crate) struct SlotCache {
    /// The inputs of the last result.
    inputs: Arc<SlotInputs>,
    listed: Arc<XdsResources>,
    listeners: BTreeMap<Arc<str>, CachedListener>,
    layouts: Layouts,
    /// The route configurations of the last result, and their plans.
    routes: ResourcesOfType,
    plans: BTreeMap<Arc<str>, Arc<SlotPlan>>,
}

/// By the listed name of the route configuration.
type Layouts = BTreeMap<Arc<str>, Arc<CachedLayout>>;

#[derive(Clone, Debug)]
struct CachedListener {
    source: Arc<Resource>,
    /// Its encoded fields other than filter chains, as they are sent.
    settings: Vec<u8>,
    /// In the order of [`chains_of`].
    chains: Vec<CachedChain>,
    /// The listener with slots, once it is written.
    sent: Option<Arc<Resource>>,
}

#[derive(Clone, Debug)]
struct CachedChain {
    /// The hash of the chain, and of the settings of its listener that it depends on.
    identity: u64,
    manager: Option<Arc<ManagerFilters>>,
    /// What the inputs had for its connection manager.
    local_reply: Option<LocalReplyConfig>,
    /// The hash of a layout, and the encoded chain with that layout.
    sent: Option<(NameHash, Vec<u8>)>,
}

#[derive(Debug)]
struct CachedLayout {
    manager: Arc<ManagerFilters>,
    usage: ManagerUse,
    routes_version: u64,
    layout: ManagerLayout,
    /// The route configuration with its name and version on the wire.
    sent: Arc<Resource>,
}

impl SlotCache {
    /// The `listed` resources with slots. Their route configurations are only safe to send after `SlotPlan::bind`.
    pub(crate) fn with_slots(&mut self, listed: &Arc<XdsResources>, inputs: &Arc<SlotInputs>) -> XdsResources {
        let old_inputs = std::mem::replace(&mut self.inputs, Arc::clone(inputs));
        let old_listed = std::mem::replace(&mut self.listed, Arc::clone(listed));
        let has_changed = |kind| old_listed.of(kind).changes(listed.of(kind)).next().is_some();
        let has_other_inputs = old_inputs != *inputs;
        if has_other_inputs || has_changed(ResourceType::Listener) || has_changed(ResourceType::Route) {
            self.read_listeners(has_other_inputs);
            self.update_layouts();
            self.update_routes();
            for listener in self.listeners.values_mut() {
                listener.write(&self.layouts);
            }
        }

        let mut wire = XdsResources::clone(listed);
        *wire.of_mut(ResourceType::Route) = self.routes.clone();
        for sent in self.listeners.values().filter_map(|listener| listener.sent.as_ref()) {
            wire.of_mut(ResourceType::Listener).insert(Arc::clone(sent));
        }
        wire.slots = Some(Arc::new(FleetSlots {
            inputs: Arc::clone(inputs),
            plans: self.plans.clone(),
            listed: Arc::clone(listed),
        }));
        wire
    }

    fn read_listeners(&mut self, has_other_inputs: bool) {
        let sources = self.listed.of(ResourceType::Listener);
        // A listener that has got another name still has most of its chains.
        let mut old_chains = FxHashMap::default();
        for (name, cached) in std::mem::take(&mut self.listeners) {
            let version = sources.get(&name).map(|source| source.version);
            if !has_other_inputs && version == Some(cached.source.version) {
                self.listeners.insert(name, cached);
            } else {
                old_chains.extend(cached.chains.into_iter().map(|chain| (chain.identity, chain)));
            }
        }
        for source in sources.iter() {
            self.listeners
                .entry(Arc::clone(&source.name))
                .or_insert_with(|| CachedListener::read(source, &self.inputs, &mut old_chains));
        }
    }

    fn update_layouts(&mut self) {
        let mut managers: BTreeMap<&str, (&Arc<ManagerFilters>, ManagerUse)> = BTreeMap::new();
        let chains = self.listeners.values().flat_map(|listener| &listener.chains);
        for manager in chains.filter_map(|chain| chain.manager.as_ref()) {
            let usage = ManagerUse {
                is_repeated: false,
                is_tenant: manager.has_tls && self.inputs.is_tenant(PlainName::of(&manager.route_config).as_str()),
            };
            managers
                .entry(&manager.route_config)
                .and_modify(|(_, first)| first.is_repeated = true)
                .or_insert((manager, usage));
        }

        let previous = std::mem::take(&mut self.layouts);
        for (name, (manager, usage)) in managers {
            let Some(routes) = self.listed.of(ResourceType::Route).get(name) else {
                continue;
            };
            let cached = match previous.get(name) {
                Some(cached) if cached.is_for(manager, usage, routes) => Arc::clone(cached),
                _ => Arc::new(CachedLayout::new(manager, usage, routes)),
            };
            self.layouts.insert(Arc::clone(&routes.name), cached);
        }
    }

    /// Changes the route configurations in place, so that two results are compared in the time of their difference.
    fn update_routes(&mut self) {
        self.plans.clear();
        let mut names: BTreeSet<&str> = BTreeSet::new();
        for routes in self.listed.of(ResourceType::Route).iter() {
            let cached = self.layouts.get(&routes.name);
            let sent = cached.map_or(routes, |cached| &cached.sent);
            names.insert(&sent.name);
            self.routes.insert(Arc::clone(sent));
            if let Some(cached) = cached
                && !cached.layout.plan.slots.is_empty()
            {
                self.plans
                    .insert(Arc::clone(&sent.name), Arc::clone(&cached.layout.plan));
            }
        }
        let with_old = self.routes.clone();
        for routes in with_old.iter() {
            if !names.contains(&*routes.name) {
                self.routes.remove(&routes.name);
            }
        }
    }
}

impl CachedLayout {
    fn new(manager: &Arc<ManagerFilters>, usage: ManagerUse, routes: &Resource) -> Self {
        let layout = layout(manager, usage, &routes.body);
        let sent = Resource {
            name: format!("{}{}", PlainName::of(&routes.name), layout.hash).into(),
            version: routes.version ^ layout.hash.0 ^ layout.plan.version(),
            body: routes.body.clone(),
        };
        Self {
            manager: Arc::clone(manager),
            usage,
            routes_version: routes.version,
            layout,
            sent: Arc::new(sent),
        }
    }

    fn is_for(&self, manager: &Arc<ManagerFilters>, usage: ManagerUse, routes: &Resource) -> bool {
        let has_manager = Arc::ptr_eq(&self.manager, manager) || self.manager == *manager;
        has_manager && self.usage == usage && self.routes_version == routes.version
    }
}

impl CachedListener {
    /// Reads `source`, and takes what it can from the `old_chains`.
    fn read(source: &Arc<Resource>, inputs: &SlotInputs, old_chains: &mut FxHashMap<u64, CachedChain>) -> Self {
        let mut cached = Self {
            source: Arc::clone(source),
            settings: without_fields(&source.body, &CHAIN_FIELDS),
            chains: Vec::new(),
            sent: None,
        };
        // One that doesn't decode is sent as it is, for Envoy to reject.
        let Ok(mut listener) = Listener::decode(cached.settings.as_slice()) else {
            return cached;
        };

        let client_settings = client_settings::of_listener(&listener);
        let reads_state = reads_processor_state(&cached.settings);
        let seed = xxh3_64(&client_settings) ^ u64::from(reads_state);
        for (_, encoded) in chains_of(&source.body) {
            let identity = xxh3_64_with_seed(encoded, seed);
            let chain = match old_chains.remove(&identity) {
                Some(chain) if chain.has_local_reply_of(inputs) => chain,
                _ => CachedChain::read(identity, encoded, inputs, &client_settings, reads_state),
            };
            cached.chains.push(chain);
        }

        let is_mixed = port(&listener).is_some_and(|port| inputs.mixed_ports.contains(&port));
        if is_mixed && listener.udp_listener_config.is_none() {
            inspect_tls(&mut listener, &[]);
            cached.settings = encode_edited(&cached.settings, &listener);
        }
        cached
    }

    /// Brings `sent` up to date with the `layouts`.
    fn write(&mut self, layouts: &Layouts) {
        let mut is_outdated = self.sent.is_none();
        for (chain, (_, encoded)) in self.chains.iter_mut().zip(chains_of(&self.source.body)) {
            is_outdated |= chain.write(encoded, layouts);
        }
        if self.chains.iter().all(|chain| chain.sent.is_none()) {
            self.sent = None;
        } else if is_outdated {
            let listener = Resource::new(Arc::clone(&self.source.name), self.joined().into_boxed_slice());
            self.sent = Some(Arc::new(listener));
        }
    }

    /// The settings and the chains, in the order of their field numbers.
    fn joined(&self) -> Vec<u8> {
        let mut body = Vec::with_capacity(self.source.body.len());
        let mut settings = fields(&self.settings).peekable();
        for (chain, (number, encoded)) in self.chains.iter().zip(chains_of(&self.source.body)) {
            while let Some(field) = settings.next_if(|field| field.number < number) {
                body.extend_from_slice(self.settings.get(field.whole).unwrap_or_default());
            }
            let sent = chain.sent.as_ref().map_or(encoded, |(_, sent)| sent.as_slice());
            put_field(&mut body, number, sent);
        }
        for field in settings {
            body.extend_from_slice(self.settings.get(field.whole).unwrap_or_default());
        }
        body
    }
}

/// The encoded filter chains of `listener`, each with its field number.
fn chains_of(listener: &[u8]) -> impl Iterator<Item = (u32, &[u8])> {
    let chains = fields(listener).filter(|field| CHAIN_FIELDS.contains(&field.number));
    chains.filter_map(move |field| Some((field.number, field.content_in(listener)?)))
}

impl CachedChain {
    /// Reads the `encoded` chain of a listener that has these client settings, and may read the state of a processor.
    fn read(identity: u64, encoded: &[u8], inputs: &SlotInputs, of_listener: &[u8], reads_state: bool) -> Self {
        let mut cached = Self {
            identity,
            manager: None,
            local_reply: None,
            sent: None,
        };
        let Some((chain, mut manager, name)) = decode_chain(encoded) else {
            return cached;
        };
        cached.local_reply = inputs.local_replies.get(PlainName::of(&name).as_str()).cloned();
        cached.add_local_reply(&mut manager);

        let filters = std::mem::take(&mut manager.http_filters);
        let settings = [
            of_listener.to_vec(),
            client_settings::of_chain(&chain),
            client_settings::of_manager(&manager),
        ];
        cached.manager = Some(Arc::new(ManagerFilters {
            filters,
            route_config: name.into(),
            settings: settings.concat(),
            has_tls: chain.transport_socket.is_some(),
            reads_processor_state: reads_state || reads_processor_state(encoded),
        }));
        cached
    }

    fn has_local_reply_of(&self, inputs: &SlotInputs) -> bool {
        self.manager.as_ref().is_none_or(|manager| {
            inputs.local_replies.get(PlainName::of(&manager.route_config).as_str()) == self.local_reply.as_ref()
        })
    }

    /// Gives `manager` the local reply config that any route may need.
    fn add_local_reply(&self, manager: &mut HttpConnectionManager) {
        if manager.local_reply_config.is_none() {
            manager.local_reply_config.clone_from(&self.local_reply);
        }
    }

    /// Brings `sent` up to date for the `encoded` chain. Returns whether it has changed.
    fn write(&mut self, encoded: &[u8], layouts: &Layouts) -> bool {
        let cached = self
            .manager
            .as_ref()
            .and_then(|manager| layouts.get(&manager.route_config));
        if cached.map(|cached| cached.layout.hash) == self.sent.as_ref().map(|(hash, _)| *hash) {
            return false;
        }
        self.sent = cached.and_then(|cached| Some((cached.layout.hash, self.with_layout(encoded, cached)?)));
        true
    }

    fn with_layout(&self, encoded: &[u8], cached: &CachedLayout) -> Option<Vec<u8>> {
        let (mut chain, mut manager, _) = decode_chain(encoded)?;
        self.add_local_reply(&mut manager);
        if let Some(RouteSpecifier::Rds(rds)) = &mut manager.route_specifier {
            rds.route_config_name = cached.sent.name.to_string();
        }
        manager.http_filters = cached.layout.http_filters();
        if let Some(filter) = chain.filters.last_mut()
            && let Some(ConfigType::TypedConfig(config)) = &mut filter.config_type
        {
            config.value = with_slot_sources(&encode_edited(&config.value, &manager).into());
        }
        Some(encode_edited(encoded, &chain))
    }
}

/// The `encoded` chain, its connection manager, and the name of its route configuration. `None` if it requests none.
fn decode_chain(encoded: &[u8]) -> Option<(FilterChain, HttpConnectionManager, String)> {
    // One that doesn't decode is sent as it is, for Envoy to reject.
    let chain = FilterChain::decode(encoded).ok()?;
    let ConfigType::TypedConfig(config) = chain.filters.last()?.config_type.as_ref()? else {
        return None;
    };
    let manager: HttpConnectionManager = unpack(config)?;
    let RouteSpecifier::Rds(rds) = manager.route_specifier.as_ref()? else {
        return None;
    };
    let name = rds.route_config_name.clone();
    Some((chain, manager, name))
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
