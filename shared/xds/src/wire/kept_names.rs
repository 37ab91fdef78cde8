//! Lets a proxy keep the names of its listeners.
//!
//! Envoy's listener is named after the first Gateway listener of its port. So are the filter chain and the route
//! configuration that plain HTTP listeners share. Under another name, Envoy would close the connections of all of them.
//! So a proxy gets each socket under the names that it has for it.
//!
//! The proxy is the only record of these names. The version of each listener says what they belong to, and the proxy
//! reports it to whichever replica it connects to.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use xxhash_rust::xxh3::xxh3_64;

use super::shapes::{CHAIN_NAME, DEFAULT_CHAIN, FILTER_CHAINS, NAME, content_at, shaped_fields, socket, text};
use crate::filter_slots::renewal::{plan_under, with_slot_names};
use crate::message::decode::{contents, may_mention};
use crate::message::encode::put_field;
use crate::table::hashed_name::{NameHash, PlainName};
use crate::table::{FleetSlots, Resource, ResourceType, XdsResources};

/// What comes before the socket and the default chain in the version of a listener.
const SOCKET_MARK: &str = "/@";
/// What ends them, in the version of a listener with renewed slots.
const RENEWAL_MARK: &str = "/=";

/// The path from a listener to the name of its default chain.
const DEFAULT_CHAIN_NAME: [u32; 2] = [DEFAULT_CHAIN, CHAIN_NAME];
/// The field number of `FilterChain.filters`.
const FILTERS: u32 = 3;
/// The path from the network filter of a connection manager to the name of its route configuration.
const ROUTES_NAME: [u32; 4] = [4, 2, 3, 2];

/// What follows the hash in the version of `listener`. `None` if it has no address.
pub fn version_suffix(listener: &Resource) -> Option<String> {
    let socket = socket(&listener.body)?;
    Some(format!("{SOCKET_MARK}{socket:x} {}", default_chain_name(listener)))
}

/// The names that one proxy has for its sockets.
#[derive(Clone, Debug, Default)]
pub struct ProxyListeners {
    by_socket: BTreeMap<u64, SocketNames>,
}

#[derive(Clone, Debug)]
struct SocketNames {
    listener: Arc<str>,
    /// Empty if the listener has none.
    default_chain: String,
}

impl ProxyListeners {
    /// Adds a listener whose content is known.
    pub fn add_sent(&mut self, listener: &Resource) {
        if let Some(socket) = socket(&listener.body) {
            let names = SocketNames {
                listener: Arc::clone(&listener.name),
                default_chain: default_chain_name(listener).to_owned(),
            };
            self.by_socket.insert(socket, names);
        }
    }

    /// Adds the listener `name`, which the proxy reports in this `version`.
    pub fn add_reported(&mut self, name: &str, version: &str) {
        // A version that can't be read is from another control plane or an earlier build. An upgrade replaces such a proxy.
        let own_part = version.split_once(RENEWAL_MARK).map_or(version, |(before, _)| before);
        if let Some((_, suffix)) = own_part.split_once(SOCKET_MARK)
            && let Some((socket, default_chain)) = suffix.split_once(' ')
            && let Ok(socket) = u64::from_str_radix(socket, 16)
        {
            let names = SocketNames {
                listener: name.into(),
                default_chain: default_chain.to_owned(),
            };
            self.by_socket.insert(socket, names);
        }
    }

    /// The proxy's names for the socket of `listener`.
    fn names_for(&self, listener: &Resource) -> Option<&SocketNames> {
        self.by_socket.get(&socket(&listener.body)?)
    }
}

/// The name that one proxy has for a resource, where the table has another.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct KeptName(Arc<str>);

/// A name in a table, and the name that a proxy has instead.
type Renaming = (Arc<str>, KeptName);

/// The resources of a table that one proxy has under other names.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct KeptNames {
    /// The proxy's names of listeners, by their names in the table.
    listeners: BTreeMap<Arc<str>, KeptName>,
    /// The route configurations of default chains, by their listeners' names in the table.
    routes: BTreeMap<Arc<str>, Renaming>,
}

impl KeptNames {
    /// The names under which a proxy with these listeners gets `table`.
    pub fn new(table: &XdsResources, proxy: &ProxyListeners) -> Self {
        let listeners = table.of(ResourceType::Listener);
        let mut kept = Self::default();
        if table.must_have_usual_names {
            return kept;
        }
        let mut used_by_listeners = BTreeSet::new();
        let mut used_by_chains = BTreeSet::new();
        let mut new_listeners = Vec::new();
        for listener in listeners.iter() {
            let Some(names) = proxy.names_for(listener) else {
                new_listeners.push(listener);
                continue;
            };
            // A patch can add a second listener with the socket. Envoy rejects it, and the first must stay as it is.
            let is_duplicate = names.listener != listener.name
                && listeners
                    .get(&names.listener)
                    .is_some_and(|first| socket(&first.body) == socket(&listener.body));
            if is_duplicate || !used_by_listeners.insert(Arc::clone(&names.listener)) {
                new_listeners.push(listener);
                continue;
            }

            if let Some(routes) = renamed_routes(listener, &names.default_chain, table)
                && used_by_chains.insert(&names.default_chain)
            {
                kept.routes.insert(Arc::clone(&listener.name), routes);
            }
            if names.listener != listener.name {
                kept.listeners
                    .insert(Arc::clone(&listener.name), KeptName(Arc::clone(&names.listener)));
            }
        }

        // A Gateway listener that has moved to another port has left its name with the old one.
        for listener in new_listeners {
            if used_by_listeners.contains(&listener.name) {
                let hash = NameHash(socket(&listener.body).unwrap_or_default());
                let name = format!("{}{hash}", listener.name);
                kept.listeners.insert(Arc::clone(&listener.name), KeptName(name.into()));
            }
        }
        kept
    }

    /// Whether the proxy has the names of the table.
    pub fn is_empty(&self) -> bool {
        self.listeners.is_empty() && self.routes.is_empty()
    }

    /// `table` under these names. What differs from an earlier table only in its names gets the version that it had there.
    pub fn apply(&self, table: &XdsResources) -> XdsResources {
        let mut result = table.clone();
        // One listener may get the name that another has in the table.
        for name in self.listeners.keys() {
            result.of_mut(ResourceType::Listener).remove(name);
        }
        for listener in table.of(ResourceType::Listener).iter() {
            let name = self.listeners.get(&listener.name).map(|KeptName(name)| name);
            let routes = self.routes.get(&listener.name);
            let routes = routes.map(|(in_table, KeptName(in_proxy))| (&**in_table, &**in_proxy));
            if name.is_some() || routes.is_some() {
                let renamed = renamed_listener(listener, name.unwrap_or(&listener.name), routes, table);
                result.of_mut(ResourceType::Listener).insert(Arc::new(renamed));
            }
        }
        for (old_name, KeptName(name)) in self.routes.values() {
            rename_route_config(&mut result, old_name, name);
        }
        result
    }

    /// The proxy's name for the route configuration `name` of the table.
    pub fn route_config_in_proxy<'n>(&'n self, name: &'n Arc<str>) -> &'n Arc<str> {
        let renaming = self.routes.values().find(|(in_table, _)| in_table == name);
        renaming.map_or(name, |(_, KeptName(in_proxy))| in_proxy)
    }

    /// The table's name for the proxy's resource `name`. Another version of a route configuration keeps its hashes.
    pub fn name_in_table(&self, kind: ResourceType, name: &str) -> Option<String> {
        if kind == ResourceType::Listener {
            let (in_table, _) = self
                .listeners
                .iter()
                .find(|(_, KeptName(in_proxy))| **in_proxy == *name)?;
            return Some(in_table.to_string());
        }
        if kind != ResourceType::Route {
            return None;
        }
        let plain = PlainName::of(name);
        let mut renamings = self.routes.values();
        let (in_table, KeptName(in_proxy)) =
            renamings.find(|(_, KeptName(in_proxy))| PlainName::of(in_proxy) == plain)?;
        if **in_proxy == *name {
            return Some(in_table.to_string());
        }
        Some(name.replacen(plain.as_str(), PlainName::of(in_table).as_str(), 1))
    }

    /// Replaces the proxy's `name` with the table's.
    pub fn restore(&self, kind: ResourceType, name: &mut String) {
        if let Some(in_table) = self.name_in_table(kind, name) {
            *name = in_table;
        }
    }

    /// The proxy's `resource` with the names of the table in its body. `applied` is the result of [`Self::apply`].
    pub fn restored(&self, kind: ResourceType, resource: Resource, applied: &XdsResources) -> Resource {
        let name = match self.name_in_table(kind, &resource.name) {
            Some(in_table) => Arc::from(in_table),
            None => Arc::clone(&resource.name),
        };
        if kind == ResourceType::Listener
            && let Some((in_table, KeptName(in_proxy))) = self.routes.get(&name)
        {
            let backwards = (&**in_proxy, &**in_table);
            return renamed_listener(&resource, &name, Some(backwards), applied);
        }
        if name == resource.name {
            return resource;
        }
        let body = with_text(&resource.body, &[NAME], &resource.name, &name);
        Resource::new(name, body)
    }

    /// `message`, such as one of Envoy, with the names of the table.
    pub fn with_names_of_table(&self, message: &str) -> String {
        if self.is_empty() {
            return message.to_owned();
        }
        let is_separator = |character: char| !character.is_alphanumeric() && !"/-_.~".contains(character);
        let mut result = String::new();
        for piece in message.split_inclusive(is_separator) {
            let word = piece.trim_end_matches(is_separator).trim_end_matches('.');
            let of_listener = self.name_in_table(ResourceType::Listener, word);
            match of_listener.or_else(|| self.name_in_table(ResourceType::Route, word)) {
                Some(name) => result.push_str(&piece.replacen(word, &name, 1)),
                None => result.push_str(piece),
            }
        }
        result
    }
}

fn default_chain_name(listener: &Resource) -> &str {
    text(content_at(&listener.body, &DEFAULT_CHAIN_NAME).unwrap_or_default())
}

/// The route configuration of the default chain of `listener`, and its name if that chain is named `chain`. `None` if the
/// chain has that name, if its routes aren't its own, or if `table` has other routes of that name.
fn renamed_routes(listener: &Resource, chain: &str, table: &XdsResources) -> Option<Renaming> {
    let own_name = default_chain_name(listener);
    if chain.is_empty() || own_name.is_empty() || chain == own_name {
        return None;
    }
    let configs = table.of(ResourceType::Route);
    let manager = contents(content_at(&listener.body, &[DEFAULT_CHAIN])?, FILTERS).last()?;
    let routes = configs.get(text(content_at(manager, &ROUTES_NAME)?))?;
    let is_taken = configs.get(chain).is_some() || configs.starting_with(format!("{chain}~")).next().is_some();
    if is_taken || PlainName::of(&routes.name).as_str() != own_name || request_count(table, &routes.name) > 1 {
        return None;
    }
    let name = match table.slot_plan(&routes.name) {
        Some(plan) => format!("{chain}{}", plan.layout.hash_for(PlainName::of(chain))),
        None => routes.name.replacen(own_name, chain, 1),
    };
    Some((Arc::clone(&routes.name), KeptName(name.into())))
}

/// How many filter chains of `table` request the route configuration `routes`. A patch can add one.
fn request_count(table: &XdsResources, routes: &str) -> usize {
    let mut count = 0;
    for listener in table.of(ResourceType::Listener).iter() {
        for chain in contents(&listener.body, FILTER_CHAINS).chain(contents(&listener.body, DEFAULT_CHAIN)) {
            let mut filters = contents(chain, FILTERS);
            count += usize::from(filters.any(|filter| content_at(filter, &ROUTES_NAME) == Some(routes.as_bytes())));
        }
    }
    count
}

/// `listener` with this `name`, and with the second of these `routes` in place of the first in its default chain.
fn renamed_listener(
    listener: &Resource,
    name: &Arc<str>,
    routes: Option<(&str, &str)>,
    table: &XdsResources,
) -> Resource {
    let mut body = with_text(&listener.body, &[NAME], &listener.name, name);
    if let Some((old, new)) = routes {
        body = with_text(
            &body,
            &DEFAULT_CHAIN_NAME,
            PlainName::of(old).as_str(),
            PlainName::of(new).as_str(),
        );
        let path = [[DEFAULT_CHAIN, FILTERS].as_slice(), &ROUTES_NAME].concat();
        body = with_text(&body, &path, old, new);
        if table.slot_plan(old).is_some() {
            body = with_slot_names(body, old, new);
        }
    }
    Resource::new(Arc::clone(name), body)
}

fn rename_route_config(table: &mut XdsResources, old_name: &str, name: &Arc<str>) {
    let Some(routes) = table.of(ResourceType::Route).get(old_name).cloned() else {
        return;
    };
    // A version combines the hashes of the body and of the layout with others, by XOR.
    let body = with_text(
        &routes.body,
        &[NAME],
        PlainName::of(old_name).as_str(),
        PlainName::of(name).as_str(),
    );
    let mut version = routes.version ^ xxh3_64(&routes.body) ^ xxh3_64(&body);
    if let Some(slots) = &table.slots
        && let Some(plan) = slots.plans.get(old_name)
    {
        for route_config in [old_name, &**name] {
            version ^= plan.layout.hash_for(PlainName::of(route_config)).0;
        }
        let mut plans = slots.plans.clone();
        plans.remove(old_name);
        plans.insert(Arc::clone(name), Arc::new(plan_under(plan, PlainName::of(name))));
        table.slots = Some(Arc::new(FleetSlots {
            inputs: Arc::clone(&slots.inputs),
            plans,
            listed: Arc::clone(&slots.listed),
        }));
    }
    let configs = table.of_mut(ResourceType::Route);
    configs.remove(old_name);
    configs.insert(Arc::new(Resource {
        name: Arc::clone(name),
        version,
        body: body.into(),
    }));
}

/// A copy of `message` that has the `new` text wherever it has the `old` one at this `path` of field numbers.
fn with_text(message: &[u8], path: &[u32], old: &str, new: &str) -> Vec<u8> {
    let Some((number, rest)) = path.split_first() else {
        let content = if message == old.as_bytes() {
            new.as_bytes()
        } else {
            message
        };
        return content.to_vec();
    };
    let mut copy = Vec::with_capacity(message.len() + new.len());
    for field in shaped_fields(message, &[]) {
        if field.number == *number && may_mention(field.whole, old) {
            put_field(&mut copy, *number, &with_text(field.content, rest, old, new));
        } else {
            copy.extend_from_slice(field.whole);
        }
    }
    copy
}
