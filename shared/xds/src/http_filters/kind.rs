//! What one kind of HTTP filter supplies to the registry, and the pieces that all kinds build their filters from.

use std::collections::BTreeMap;

use gateway_ir::listener::http::HttpListener;
use gateway_ir::route::http::HttpRoute;
use gateway_ir::supplement::FleetOptions;
use prost::{Message, Name};

use crate::listener::source::{ChainListener, HcmSource};
use crate::message::encode::pack;
use crate::message::pb::hcm::{HttpFilter, http_filter};
use crate::message::pb::route::{FilterConfig, Route};
use crate::message::pb::wkt::Any;
use crate::problem::BuildError;

type BuildFilters = fn(&HcmSource<'_>, &ChainListener<'_>) -> Result<Vec<HttpFilter>, BuildError>;

/// One kind of HTTP filter. Each feature's file defines its own.
pub(crate) struct HttpFilterKind {
    /// Envoy's name for it. The names of all filters of this kind begin with it.
    pub(crate) name: &'static str,
    /// Builds the filters that a listener needs.
    pub(super) chain: BuildFilters,
    /// Adds the per-route config.
    pub(super) route: fn(&mut Route, &HttpRoute, &HttpListener),
    /// Adds a per-route config that depends on the fleet.
    pub(super) route_in_fleet: fn(&mut Route, &HttpRoute, &HttpListener, FleetOptions),
    /// Checks that the per-route config can be built. A route that fails the check is closed.
    pub(super) validate: fn(&HttpRoute, &HttpListener) -> Result<(), BuildError>,
    /// Whether a policy can list several. Their names then end with their index, which is the order they run in.
    pub(super) numbered: bool,
    /// What it does with a request, as `trace` prints it. Empty if `trace` works that out from the config.
    pub(super) effect: &'static str,
}

impl HttpFilterKind {
    /// A kind without per-route config.
    pub(crate) const fn new(name: &'static str, chain: BuildFilters) -> Self {
        Self {
            name,
            chain,
            route: |_, _, _| {},
            route_in_fleet: |_, _, _, _| {},
            validate: |_, _| Ok(()),
            numbered: false,
            effect: "",
        }
    }
}

/// A filter that runs for every route.
pub(crate) fn filter<M: Message + Name>(name: &str, config: &M) -> HttpFilter {
    HttpFilter {
        name: name.to_owned(),
        config_type: Some(http_filter::ConfigType::TypedConfig(pack(config))),
        ..HttpFilter::default()
    }
}

/// A filter that runs only for routes that have a config for it.
pub(crate) fn disabled<M: Message + Name>(name: &str, config: &M) -> HttpFilter {
    HttpFilter {
        disabled: true,
        ..filter(name, config)
    }
}

/// Enables the named filter for a route, without overriding its config.
pub(crate) fn enable(route: &mut Route, name: String) {
    route.typed_per_filter_config.insert(name, enabling_config());
}

/// The per-filter config that enables a filter without overriding its config.
pub(crate) fn enabling_config() -> Any {
    pack(&FilterConfig {
        config: Some(Any::default()),
        ..FilterConfig::default()
    })
}

/// Deduplicates by name, keeping the first, and sorts by name. Many routes can share one item.
pub(super) fn first_by_name<'a, T>(items: impl Iterator<Item = &'a T>, name: fn(&T) -> &String) -> Vec<&'a T> {
    let mut first: BTreeMap<&str, &T> = BTreeMap::new();
    for item in items {
        first.entry(name(item)).or_insert(item);
    }
    first.into_values().collect()
}
