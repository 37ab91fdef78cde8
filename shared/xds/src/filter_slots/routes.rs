//! Reads which filters the routes of an encoded route configuration use, and writes them with the names of slots.

use std::collections::{BTreeMap, BTreeSet};

use xxhash_rust::xxh3::xxh3_64;

use crate::http_filters::kind::enabling_config;
use crate::message::decode::{contents, fields};
use crate::message::encode::{encode, put_field, put_message};
use crate::table::route_configuration::{hosts, route_name};
use crate::table::slot_plan::{FilterReach, PartKey, SlotPlan};
use crate::table::virtual_hosts::{ROUTES, VIRTUAL_HOSTS};
use crate::telemetry::request_log::MISDIRECTED_ROUTE;

/// The field numbers of `typed_per_filter_config` in a route configuration and in a route.
const CONFIG_FILTERS: u32 = 16;
const ROUTE_FILTERS: u32 = 13;
/// The paths from a route to the entries of `typed_per_filter_config`: its own, and those of its weighted clusters.
const FILTER_CONFIGS: [&[u32]; 2] = [&[ROUTE_FILTERS], &[2, 3, 1, 10]];
/// The path from a route to the entries of its metadata. A Lua script reads the entry with its filter's name.
const METADATA: &[u32] = &[4, 1];
/// The fields of a map entry.
const KEY: u32 = 1;
const VALUE: u32 = 2;

/// The distinct configs that routes have for one filter, by hash. Each has the hashes of its routes' names.
pub(super) type RouteConfigs<'r> = BTreeMap<u64, (&'r [u8], BTreeSet<u64>)>;

/// A route that configures filters.
pub(super) struct FilteredRoute<'r> {
    name_hash: u64,
    /// The name of each filter, and the route's config for it.
    configs: Vec<(&'r str, &'r [u8])>,
}

impl<'r> FilteredRoute<'r> {
    pub(super) fn filter_names(&self) -> impl Iterator<Item = &'r str> {
        self.configs.iter().map(|(name, _)| *name)
    }

    fn read(route: &'r [u8]) -> Option<Self> {
        let mut configs = Vec::new();
        for path in FILTER_CONFIGS {
            visit(route, path, &mut |entry| configs.push(key_and_value(entry)));
        }
        if configs.is_empty() {
            return None;
        }
        let name_hash = xxh3_64(route_name(route).as_bytes());
        Some(Self { name_hash, configs })
    }
}

/// The routes of `route_config` that configure filters.
pub(super) fn filtered_routes(route_config: &[u8]) -> Vec<FilteredRoute<'_>> {
    let mut routes = Vec::new();
    visit(route_config, &[VIRTUAL_HOSTS, ROUTES], &mut |route| {
        routes.extend(FilteredRoute::read(route))
    });
    routes
}

/// Whether `route_config` has a wildcard host, other than one that refuses the names of other listeners.
pub(super) fn has_wildcard_routes(route_config: &[u8]) -> bool {
    hosts(route_config).any(|host| {
        let is_wildcard = host.domains().any(|domain| domain.starts_with('*'));
        is_wildcard && host.route_names().any(|name| name != MISDIRECTED_ROUTE)
    })
}

pub(super) fn configs_for<'r>(filter: &str, routes: &[FilteredRoute<'r>]) -> RouteConfigs<'r> {
    let mut configs = RouteConfigs::new();
    for route in routes {
        for (_, config) in route.configs.iter().filter(|(name, _)| *name == filter) {
            let (_, users) = configs.entry(xxh3_64(config)).or_insert((config, BTreeSet::new()));
            users.insert(route.name_hash);
        }
    }
    configs
}

impl SlotPlan {
    /// The encoded `route_config` for a proxy that has each filter in the slot that `assignment` says.
    pub fn bind(&self, route_config: &[u8], assignment: &[usize]) -> Vec<u8> {
        let binder = Binder {
            plan: self,
            assignment,
            enabling_config: encode(&enabling_config()),
        };
        let mut bound = Vec::with_capacity(route_config.len());
        rewrite(route_config, &[VIRTUAL_HOSTS, ROUTES], &mut bound, &|route, out| {
            binder.route(route, out)
        });
        for filter in self.filters_for_all_routes() {
            binder.enable(filter, CONFIG_FILTERS, &mut bound);
        }
        bound
    }

    pub(super) fn filters_for_all_routes(&self) -> impl Iterator<Item = usize> {
        let filters = self.filters.iter().enumerate();
        filters.filter_map(|(index, filter)| (filter.reach == FilterReach::AllRoutes).then_some(index))
    }

    /// The slot filters that `route` has a config for.
    pub(super) fn configured_filters(&self, route: &FilteredRoute<'_>) -> Vec<usize> {
        let replaced = route
            .configs
            .iter()
            .filter_map(|(name, config)| self.replacement(route, name, config));
        replaced.map(|(filter, _)| filter).collect()
    }

    /// The other filters that `route` has to enable, because a request can move on to a route that configures them.
    pub(super) fn filters_after_recomputing(&self, route: &FilteredRoute<'_>) -> Vec<usize> {
        let listed = route.configs.iter().filter_map(|(name, _)| self.listed.get(*name));
        let recomputing = listed.filter(|listed| listed.recomputes_route);
        let Some(first) = recomputing.map(|listed| listed.position).min() else {
            return Vec::new();
        };
        let configured = self.configured_filters(route);
        let mut later = Vec::new();
        for (index, filter) in self.filters.iter().enumerate() {
            if filter.reach == FilterReach::CurrentRoute && filter.position > first && !configured.contains(&index) {
                later.push(index);
            }
        }
        later
    }

    /// The slot filter and the config that replace the `config` of `route` for the listed filter `name`.
    fn replacement<'c>(&'c self, route: &FilteredRoute<'_>, name: &str, config: &'c [u8]) -> Option<(usize, &'c [u8])> {
        let listed = self.listed.get(name)?;
        if !listed.parts.is_empty() {
            let config = xxh3_64(config);
            for route in [None, Some(route.name_hash)] {
                if let Some(part) = listed.parts.get(&PartKey { config, route }) {
                    return Some((part.filter, &part.route_config));
                }
            }
        }
        Some((listed.whole?, config))
    }
}

struct Binder<'p> {
    plan: &'p SlotPlan,
    assignment: &'p [usize],
    enabling_config: Vec<u8>,
}

impl Binder<'_> {
    fn route(&self, encoded: &[u8], out: &mut Vec<u8>) {
        let Some(route) = FilteredRoute::read(encoded) else {
            return out.extend_from_slice(encoded);
        };
        let rename = |entry: &[u8], out: &mut Vec<u8>| {
            let (name, config) = key_and_value(entry);
            match self.plan.replacement(&route, name, config) {
                Some((filter, config)) => self.entry(filter, config, out),
                None => out.extend_from_slice(entry),
            }
        };
        for field in fields(encoded) {
            let mut paths = FILTER_CONFIGS.into_iter().chain([METADATA]);
            let whole = encoded.get(field.whole).unwrap_or_default();
            match paths.find(|path| path.first() == Some(&field.number)) {
                Some(path) => rewrite(whole, path, out, &rename),
                None => out.extend_from_slice(whole),
            }
        }
        for filter in self.plan.filters_after_recomputing(&route) {
            self.enable(filter, ROUTE_FILTERS, out);
        }
    }

    fn enable(&self, filter: usize, field: u32, out: &mut Vec<u8>) {
        put_message(out, field, |out| self.entry(filter, &self.enabling_config, out));
    }

    fn entry(&self, filter: usize, config: &[u8], out: &mut Vec<u8>) {
        let slot = self.assignment.get(filter).and_then(|slot| self.plan.slots.get(*slot));
        put_field(out, KEY, slot.map_or("", AsRef::as_ref).as_bytes());
        put_field(out, VALUE, config);
    }
}

fn key_and_value(entry: &[u8]) -> (&str, &[u8]) {
    let [key, value] = [KEY, VALUE].map(|number| contents(entry, number).next().unwrap_or_default());
    (str::from_utf8(key).unwrap_or_default(), value)
}

/// Calls `found` with each message at this `path` of field numbers.
fn visit<'m>(message: &'m [u8], path: &[u32], found: &mut dyn FnMut(&'m [u8])) {
    let Some((number, rest)) = path.split_first() else {
        return found(message);
    };
    for content in contents(message, *number) {
        visit(content, rest, found);
    }
}

/// Copies `message`, and lets `replace` write each message at this `path`.
fn rewrite(message: &[u8], path: &[u32], out: &mut Vec<u8>, replace: &impl Fn(&[u8], &mut Vec<u8>)) {
    let Some((number, rest)) = path.split_first() else {
        return replace(message, out);
    };
    for field in fields(message) {
        match field.content_in(message) {
            Some(content) if field.number == *number => {
                put_message(out, *number, |out| rewrite(content, rest, out, replace))
            }
            _ => out.extend_from_slice(message.get(field.whole).unwrap_or_default()),
        }
    }
}
