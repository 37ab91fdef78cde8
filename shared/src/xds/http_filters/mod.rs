//! The HTTP filters of a connection manager and their per-route config, with the filter order in one table.

use std::collections::BTreeMap;
use std::sync::LazyLock;

use prost::{Message, Name};

use super::listener::source::{ChainListener, HcmSource};
use super::message::encode::{encode, pack};
use super::message::pb::hcm::{HttpFilter, http_filter};
use super::message::pb::route::{FilterConfig, Route};
use super::message::pb::wkt::Any;
use super::message::rules;
use super::options::Options;
use super::problem::Invalid;
use crate::api::envoy_proxy::filter_order::FilterPosition;
use crate::ir::listener::http::HttpListener;
use crate::ir::route::http::HttpRoute;
use crate::ir::traffic::TrafficFeatures;

pub(super) mod admission_control;
mod bandwidth_limit;
mod compression;
mod dynamic_forward_proxy;
pub(super) mod extensions;
mod fault_injection;
mod grpc;
pub(super) mod health_check;
pub(super) mod rate_limit;
mod request_buffer;
mod response_override;
pub(super) mod router;
pub(super) mod security;
mod session_persistence;

/// Builds the filters of one kind that a listener needs.
type Chain = fn(&HcmSource<'_>, &ChainListener<'_>) -> Result<Vec<HttpFilter>, Invalid>;
/// Adds a route's per-route config for one kind of filter.
type PerRoute = fn(&mut Route, &HttpRoute, &HttpListener);

/// One kind of filter. Filters whose name begins with the kind's name are of that kind.
struct Kind {
    name: &'static str,
    chain: Chain,
    route: PerRoute,
}

const NONE: Chain = |_, _| Ok(Vec::new());
const NOTHING: PerRoute = |_, _, _| {};

/// Every kind in request order, which is Envoy Gateway's. In particular: response overrides come first, to see the
/// responses of later filters; load balancers' health checks come before anything that could reject them; CORS comes
/// before authentication, which preflight requests would fail; the router is last.
const ORDER: &[Kind] = &[
    Kind {
        name: "envoy.filters.http.custom_response",
        chain: response_override::chain,
        route: response_override::route,
    },
    Kind { name: "envoy.filters.http.health_check", chain: health_check::chain, route: NOTHING },
    Kind { name: "envoy.filters.http.fault", chain: fault_injection::chain, route: fault_injection::route },
    Kind { name: "envoy.filters.http.cors", chain: security::cors::chain, route: security::cors::route },
    Kind { name: "envoy.filters.http.csrf", chain: security::csrf::chain, route: security::csrf::route },
    Kind { name: "envoy.filters.http.header_mutation", chain: header_mutation, route: NOTHING },
    Kind { name: "envoy.filters.http.ext_authz", chain: security::ext_auth::chain, route: security::ext_auth::route },
    Kind {
        name: "envoy.filters.http.api_key_auth",
        chain: security::api_key_auth::chain,
        route: security::api_key_auth::route,
    },
    Kind {
        name: "envoy.filters.http.basic_auth",
        chain: security::basic_auth::chain,
        route: security::basic_auth::route,
    },
    Kind { name: "envoy.filters.http.oauth2", chain: security::oidc::chain, route: security::oidc::route },
    Kind { name: "envoy.filters.http.jwt_authn", chain: security::jwt::chain, route: security::jwt::route },
    Kind {
        name: "envoy.filters.http.stateful_session",
        chain: session_persistence::chain,
        route: session_persistence::route,
    },
    Kind { name: "envoy.filters.http.buffer", chain: request_buffer::chain, route: request_buffer::route },
    Kind { name: "envoy.filters.http.lua", chain: extensions::lua::chain, route: extensions::lua::route },
    Kind {
        name: "envoy.filters.http.ext_proc",
        chain: extensions::ext_proc::chain,
        route: extensions::ext_proc::route,
    },
    Kind { name: "envoy.filters.http.wasm", chain: extensions::wasm::chain, route: extensions::wasm::route },
    Kind {
        name: "envoy.filters.http.dynamic_modules",
        chain: extensions::dynamic_module::chain,
        route: extensions::dynamic_module::route,
    },
    Kind { name: "envoy.filters.http.geoip", chain: security::geo_ip::chain, route: NOTHING },
    Kind { name: "envoy.filters.http.rbac", chain: access, route: dynamic_forward_proxy::route },
    Kind {
        name: "envoy.filters.http.local_ratelimit",
        chain: rate_limit::local::chain,
        route: rate_limit::local::route,
    },
    Kind { name: "envoy.filters.http.ratelimit", chain: rate_limit::global::chain, route: rate_limit::global::route },
    Kind { name: "envoy.filters.http.bandwidth_limit", chain: bandwidth_limit::chain, route: bandwidth_limit::route },
    Kind { name: "envoy.filters.http.grpc_web", chain: grpc::web, route: NOTHING },
    Kind { name: "envoy.filters.http.grpc_stats", chain: grpc::stats, route: NOTHING },
    Kind {
        name: "envoy.filters.http.credential_injector",
        chain: security::credential_injector::chain,
        route: security::credential_injector::route,
    },
    Kind { name: "envoy.filters.http.compressor", chain: compression::chain, route: compression::route },
    Kind { name: "envoy.filters.http.dynamic_forward_proxy", chain: NONE, route: NOTHING },
    Kind { name: "envoy.filters.http.router", chain: router::chain, route: NOTHING },
];

/// Checks that a route's config for one kind of filter can be built.
type Fault = fn(&HttpRoute, &HttpListener) -> Result<(), Invalid>;

/// The checks of filters whose per-route config can be invalid.
const FAULTS: &[Fault] = &[
    security::ext_auth::fault,
    security::oidc::fault,
    security::jwt::fault,
    security::authorization::fault,
    response_override::fault,
    request_buffer::fault,
    extensions::lua::fault,
    extensions::ext_proc::fault,
    extensions::wasm::fault,
    extensions::dynamic_module::fault,
    rate_limit::local::fault,
];

/// The RBAC filters: route authorization, and protection of the proxy's own loopback.
fn access(source: &HcmSource<'_>, chained: &ChainListener<'_>) -> Result<Vec<HttpFilter>, Invalid> {
    let mut filters = security::authorization::chain(source, chained)?;
    filters.extend(dynamic_forward_proxy::chain(source, chained)?);
    Ok(filters)
}

fn header_mutation(_: &HcmSource<'_>, chained: &ChainListener<'_>) -> Result<Vec<HttpFilter>, Invalid> {
    Ok(super::listener::header_mutation::late_mutations(chained.listener.headers.as_ref())?.into_iter().collect())
}

/// Kinds of which a policy can have several. Their names end with their index in the policy.
const NUMBERED: [&str; 4] = [
    "envoy.filters.http.lua",
    "envoy.filters.http.ext_proc",
    "envoy.filters.http.wasm",
    "envoy.filters.http.dynamic_modules",
];

fn place(name: &str) -> Option<u32> {
    name.rsplit('/').next()?.parse().ok()
}

/// The filters of a connection manager. If listeners share it, the first listener that needs a filter sets its options.
pub(super) fn http_filters(source: &HcmSource<'_>) -> Result<Vec<HttpFilter>, Invalid> {
    let mut filters: Vec<HttpFilter> = Vec::new();
    for kind in ORDER {
        let mut of_kind: Vec<HttpFilter> = Vec::new();
        for chained in source.listeners {
            for filter in (kind.chain)(source, chained)? {
                if !of_kind.iter().any(|known| known.name == filter.name) {
                    of_kind.push(filter);
                }
            }
        }
        let numbered = NUMBERED.contains(&kind.name);
        of_kind.sort_by_cached_key(|filter| (numbered.then(|| place(&filter.name)), filter.name.clone()));
        filters.append(&mut of_kind);
    }
    reorder(&mut filters, source.filter_order);
    Ok(filters)
}

/// Adds a route's per-route config for every kind of filter.
pub(super) fn configure_route(route: &mut Route, source: &HttpRoute, listener: &HttpListener, strict: bool) {
    security::authorization::route(route, source, strict);
    for kind in ORDER {
        (kind.route)(route, source, listener);
    }
}

/// Errors in a route's filter config. A route with any must not be served, as it would be unprotected. Routes that
/// respond with 500 anyway aren't checked.
pub(super) fn faults(source: &HttpRoute, listener: &HttpListener) -> Vec<Invalid> {
    if source.direct_response.as_ref().is_some_and(|response| response.status_code == Some(500)) {
        return Vec::new();
    }
    FAULTS.iter().filter_map(|fault| fault(source, listener).err()).collect()
}

/// Validates the filters that a route needs against Envoy's rules, and returns the first error.
pub(super) fn refused_filter(source: &HttpRoute) -> Option<Invalid> {
    static NOBODYS: LazyLock<(HttpListener, Options)> = LazyLock::new(|| {
        let mut listener = HttpListener::default();
        // Some filters are named after their listener.
        "listener".clone_into(&mut listener.core.name);
        (listener, Options::default())
    });
    let (listener, options) = &*NOBODYS;
    let listeners = [ChainListener { listener, routes: vec![source] }];
    let source = HcmSource {
        listener,
        listeners: &listeners,
        route_config: "",
        access_log: None,
        tracing: None,
        filter_order: &[],
        options,
    };
    let filters = http_filters(&source).ok()?;
    filters.iter().find_map(|filter| {
        let wrong = rules::fault(&HttpFilter::full_name(), &encode(filter))?;
        Some(Invalid::new("value", format!("Envoy takes no filter {} whose {wrong}", filter.name)))
    })
}

/// A filter with its options.
fn filter<M: Message + Name>(name: &str, config: &M) -> HttpFilter {
    HttpFilter {
        name: name.to_owned(),
        config_type: Some(http_filter::ConfigType::TypedConfig(pack(config))),
        ..HttpFilter::default()
    }
}

/// Enables the named filter for a route, without overriding its config.
fn enable(route: &mut Route, name: String) {
    let config = FilterConfig { config: Some(Any::default()), ..FilterConfig::default() };
    route.typed_per_filter_config.insert(name, pack(&config));
}

/// Deduplicates by name, keeping the first, and sorts by name. Many routes can share one item.
fn first_by_name<'a, T>(all: impl Iterator<Item = &'a T>, name: fn(&T) -> &String) -> Vec<&'a T> {
    let mut first: BTreeMap<&str, &T> = BTreeMap::new();
    for one in all {
        first.entry(name(one)).or_insert(one);
    }
    first.into_values().collect()
}

/// Whether the connection manager depends on this route.
pub(super) fn concerns_chain(route: &HttpRoute) -> bool {
    route.cors.is_some()
        || route.security.is_some()
        || route.session_persistence.is_some()
        || route.credential_injection.is_some()
        || route.envoy_extensions.is_some()
        || route.traffic.as_deref().is_some_and(asks_filters)
        || route.destination.as_ref().is_some_and(|destination| destination.is_dynamic_resolver())
}

/// Whether these traffic settings need HTTP filters.
const fn asks_filters(traffic: &TrafficFeatures) -> bool {
    let TrafficFeatures {
        cluster: _,
        rate_limit,
        bandwidth_limit,
        fault_injection,
        retry: _,
        response_override,
        compression,
        http_upgrade: _,
        telemetry: _,
        request_buffer,
    } = traffic;
    rate_limit.is_some()
        || bandwidth_limit.is_some()
        || fault_injection.is_some()
        || response_override.is_some()
        || !compression.is_empty()
        || request_buffer.is_some()
}

/// Moves kinds of filters as the fleet's EnvoyProxy says, one rule after the other. All filters of a kind move together
/// and keep their order.
fn reorder(filters: &mut Vec<HttpFilter>, rules: &[FilterPosition]) {
    for FilterPosition { name, before, after } in rules {
        let is = |filter: &HttpFilter, kind: &str| filter.name.starts_with(kind);
        let target = match (before, after) {
            (Some(kind), _) => filters.iter().position(|filter| is(filter, kind.as_str())),
            (None, Some(kind)) => filters.iter().rposition(|filter| is(filter, kind.as_str())),
            (None, None) => None,
        };
        let Some(anchor) = target.and_then(|at| filters.get(at)).map(|filter| filter.name.clone()) else { continue };
        if anchor.starts_with(name.as_str()) {
            continue;
        }
        let (moved, mut rest): (Vec<_>, Vec<_>) =
            std::mem::take(filters).into_iter().partition(|filter| is(filter, name.as_str()));
        let at = rest.iter().position(|filter| filter.name == anchor).unwrap_or(rest.len());
        let at = if before.is_some() { at } else { at.saturating_add(1).min(rest.len()) };
        rest.splice(at..at, moved);
        *filters = rest;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::api::envoy_proxy::filter_order::EnvoyFilter;

    fn names(rules: &[FilterPosition]) -> Vec<String> {
        let mut filters: Vec<HttpFilter> = [
            "envoy.filters.http.cors",
            "envoy.filters.http.wasm/a/0",
            "envoy.filters.http.wasm/a/1",
            "envoy.filters.http.router",
        ]
        .into_iter()
        .map(|name| HttpFilter { name: name.to_owned(), ..HttpFilter::default() })
        .collect();
        reorder(&mut filters, rules);
        filters.into_iter().map(|filter| filter.name.replace("envoy.filters.http.", "")).collect()
    }

    #[test]
    fn kinds_move_together_before_and_after() {
        let before = FilterPosition { name: EnvoyFilter::Wasm, before: Some(EnvoyFilter::Cors), after: None };
        assert_eq!(names(&[before]), ["wasm/a/0", "wasm/a/1", "cors", "router"]);
        let after = FilterPosition { name: EnvoyFilter::Cors, before: None, after: Some(EnvoyFilter::Wasm) };
        assert_eq!(names(&[after]), ["wasm/a/0", "wasm/a/1", "cors", "router"]);
        let absent = FilterPosition { name: EnvoyFilter::Cors, before: Some(EnvoyFilter::Lua), after: None };
        assert_eq!(names(&[absent]), ["cors", "wasm/a/0", "wasm/a/1", "router"]);
    }

    #[test]
    fn requests_meet_filters_in_this_order() {
        let kinds: Vec<&str> = ORDER.iter().map(|kind| kind.name.trim_start_matches("envoy.filters.http.")).collect();
        let wanted = "custom_response health_check fault cors csrf header_mutation ext_authz api_key_auth basic_auth \
                      oauth2 jwt_authn stateful_session buffer lua ext_proc wasm dynamic_modules geoip rbac \
                      local_ratelimit ratelimit bandwidth_limit grpc_web grpc_stats credential_injector compressor \
                      dynamic_forward_proxy router";
        assert_eq!(kinds.join(" "), wanted);
    }

    #[test]
    fn the_order_names_every_kind_once_and_ends_with_the_router() {
        let mut known: Vec<&str> = ORDER.iter().map(|kind| kind.name).collect();
        assert_eq!(known.last(), Some(&"envoy.filters.http.router"));
        known.sort_unstable();
        known.dedup();
        assert_eq!(known.len(), ORDER.len());
    }
}
