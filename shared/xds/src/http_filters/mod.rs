//! The HTTP filters of a connection manager and their per-route config, with the filter order in one table.

use std::sync::{Arc, LazyLock};

use gateway_api::envoy_proxy::filter_order::FilterPosition;
use gateway_ir::listener::http::HttpListener;
use gateway_ir::route::http::HttpRoute;
use gateway_ir::supplement::FleetOptions;
use gateway_ir::traffic::TrafficFeatures;
use prost::Name as _;

use self::kind::HttpFilterKind;
use super::listener::source::{ChainListener, HcmSource};
use super::listener::{header_mutation, late_headers};
use super::message::encode::encode;
use super::message::pb::hcm::HttpFilter;
use super::message::pb::route::Route;
use super::message::rules;
use super::options::XdsBuildOptions;
use super::problem::BuildError;

pub(super) mod admission_control;
mod bandwidth_limit;
pub(super) mod compression;
mod dynamic_forward_proxy;
mod fault_injection;
mod grpc;
mod grpc_json_transcoder;
pub(super) mod health_check;
mod http3;
pub(super) mod kind;
pub(super) mod rate_limit;
mod request_buffer;
mod response_override;
pub(super) mod route_guard;
pub(super) mod router;
mod session_persistence;

/// Filters that run user-supplied code.
pub(super) mod extensions {
    pub(crate) mod body_length;
    mod body_watch;
    pub(crate) mod dynamic_module;
    pub(crate) mod ext_proc;
    pub(crate) mod extension_backend;
    pub(super) mod lua;
    pub(crate) mod wasm;
}

/// Authentication, authorization and credential filters.
pub(super) mod security {
    pub(super) mod api_key_auth;
    pub(crate) mod authorization;
    mod authorizer_call;
    pub(crate) mod authorizer_response;
    pub(super) mod basic_auth;
    mod client_headers;
    pub(super) mod cors;
    pub(crate) mod credential_injector;
    pub(super) mod csrf;
    pub(crate) mod ext_auth;
    pub(crate) mod external_auth;
    pub(crate) mod geo_ip;
    pub(crate) mod jwt;
    pub(crate) mod oidc;
}

/// Every kind in request order, which is Envoy Gateway's. In particular: response overrides come first, to see the
/// responses of later filters; load balancers' health checks come before anything that could reject them; CORS comes
/// before authentication, which preflight requests would fail; the router is last.
const ORDER: &[HttpFilterKind] = &[
    response_override::KIND,
    response_override::KEPT,
    health_check::KIND,
    fault_injection::KIND,
    security::cors::KIND,
    security::csrf::KIND,
    header_mutation::KIND,
    security::ext_auth::KIND,
    security::api_key_auth::KIND,
    security::basic_auth::KIND,
    security::authorization::BEFORE_LOGIN,
    security::oidc::KIND,
    security::jwt::CLIENT_HEADERS,
    security::jwt::KIND,
    session_persistence::KIND,
    request_buffer::KIND,
    bandwidth_limit::BEFORE_EXTENSIONS,
    extensions::lua::KIND,
    extensions::ext_proc::KIND,
    extensions::wasm::KIND,
    extensions::dynamic_module::KIND,
    security::geo_ip::KIND,
    security::authorization::KIND,
    security::external_auth::KIND,
    dynamic_forward_proxy::KIND,
    rate_limit::local::KIND,
    rate_limit::global::KIND,
    bandwidth_limit::KIND,
    grpc::WEB,
    compression::BEFORE_TRANSCODER,
    grpc_json_transcoder::KIND,
    grpc::STATS,
    security::credential_injector::KIND,
    compression::KIND,
    http3::REMOVAL,
    http3::CACHE,
    router::KIND,
];

/// The short name of every kind, such as `cors`, with what it does with a request.
pub fn http_filter_effects() -> impl Iterator<Item = (&'static str, &'static str)> {
    // A name with a slash is a second position of a kind.
    let kinds = ORDER.iter().filter(|kind| !kind.name.contains('/'));
    kinds.map(|kind| (kind.name.trim_start_matches("envoy.filters.http."), kind.effect))
}

fn index_in_name(name: &str) -> Option<u32> {
    name.rsplit('/').next()?.parse().ok()
}

/// The filters of a connection manager. If listeners share it, the first listener that needs a filter sets its options.
pub(super) fn http_filters(source: &HcmSource<'_>) -> Result<Vec<HttpFilter>, BuildError> {
    let mut filters: Vec<HttpFilter> = Vec::new();
    for kind in ORDER {
        let mut of_kind: Vec<HttpFilter> = Vec::new();
        for chained in source.listeners {
            of_kind.extend((kind.chain)(source, chained)?);
        }
        of_kind.sort_by_cached_key(|filter| {
            let index = if kind.numbered {
                index_in_name(&filter.name)
            } else {
                None
            };
            (index, filter.name.clone())
        });
        // The sort is stable, so the first of each name stays.
        of_kind.dedup_by(|later, first| later.name == first.name);
        // A filter's position must not depend on whether another route, perhaps another team's, needs its anchor.
        if of_kind.is_empty() && source.filter_order.iter().any(|rule| has_anchor(rule, kind)) {
            of_kind.push(placeholder(kind));
        }
        filters.append(&mut of_kind);
    }
    reorder(&mut filters, source.filter_order);
    filters.retain(|filter| filter.config_type.is_some());
    late_headers::add_filter(source, &mut filters);
    extensions::body_length::add_filter(source, &mut filters);
    if let Some(guard) = source.listeners.first().and_then(|chained| chained.route_guard) {
        guard.add_filters(&mut filters);
    }
    Ok(filters)
}

/// Adds a route's per-route config for every kind of filter.
pub(super) fn configure_route(route: &mut Route, source: &HttpRoute, listener: &HttpListener, options: FleetOptions) {
    for kind in ORDER {
        (kind.route)(route, source, listener);
        (kind.route_in_fleet)(route, source, listener, options);
    }
    late_headers::configure_route(route, source, listener);
}

/// Errors in a route's filter config. A route with any must not be served, as it would be unprotected. Routes that
/// respond with 500 anyway aren't checked.
pub(super) fn route_filter_errors(source: &HttpRoute, listener: &HttpListener) -> Vec<BuildError> {
    if let Some(response) = &source.direct_response
        && response.status_code == Some(500)
    {
        return Vec::new();
    }
    ORDER
        .iter()
        .filter_map(|kind| (kind.validate)(source, listener).err())
        .collect()
}

/// Validates the filters that a route needs against Envoy's rules, and returns the first error.
pub(super) fn filter_rule_violation(source: &HttpRoute) -> Option<BuildError> {
    // The filters are built for a listener that has only this route.
    static PLACEHOLDER: LazyLock<(HttpListener, XdsBuildOptions)> = LazyLock::new(|| {
        let mut listener = HttpListener::default();
        // Some filters are named after their listener.
        "listener".clone_into(&mut listener.core.name);
        (listener, XdsBuildOptions::default())
    });
    let (listener, options) = &*PLACEHOLDER;
    let listeners = [ChainListener {
        listener,
        routes: vec![source],
        route_guard: None,
        fleet_options: FleetOptions::default(),
    }];
    let source = HcmSource {
        listener,
        listeners: &listeners,
        route_config: "",
        access_log: None,
        tracing: None,
        filter_order: &[],
        options,
    };

    for filter in http_filters(&source).ok()? {
        if let Some(wrong) = rules::violation(&HttpFilter::full_name(), &encode(&filter)) {
            let message = format!("Envoy does not accept filter {}, whose {wrong}", filter.name);
            return Some(BuildError::new("value", message));
        }
    }
    None
}

/// Whether the connection manager depends on this route.
pub(super) fn needs_http_filters(route: &HttpRoute) -> bool {
    route.cors.is_some()
        || route.security.is_some()
        || route.all_external_auth().next().is_some()
        || route.session_persistence.is_some()
        || route.credential_injection.is_some()
        || route.grpc_json_transcoder.is_some()
        || route.envoy_extensions.is_some()
        || route.traffic.as_deref().is_some_and(traffic_needs_filters)
        || route.is_dynamic_resolver()
        || http3::is_used(route)
}

/// Whether two versions of a route differ at most in their endpoints, in a way that no filter depends on.
pub(super) fn need_same_filters(old: &HttpRoute, new: &HttpRoute) -> bool {
    http3::is_used(old) == http3::is_used(new) && without_endpoints(old) == without_endpoints(new)
}

fn without_endpoints(route: &HttpRoute) -> HttpRoute {
    let mut route = route.clone();
    if let Some(destination) = &mut route.destination {
        for setting in &mut Arc::make_mut(destination).settings {
            setting.endpoints.clear();
        }
    }
    route
}

/// Whether these traffic settings need HTTP filters.
const fn traffic_needs_filters(traffic: &TrafficFeatures) -> bool {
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

fn has_anchor(rule: &FilterPosition, kind: &HttpFilterKind) -> bool {
    let anchor = rule.before.as_ref().or(rule.after.as_ref());
    anchor.is_some_and(|anchor| anchor.as_str() == kind.name)
}

/// Whether a request passes the filters of the kind `first` before those of `second`, with these `rules`.
fn precedes(first: &HttpFilterKind, second: &HttpFilterKind, rules: &[FilterPosition]) -> bool {
    let mut filters: Vec<HttpFilter> = ORDER.iter().map(placeholder).collect();
    reorder(&mut filters, rules);
    let position = |kind: &HttpFilterKind| filters.iter().position(|filter| filter.name == kind.name);
    position(first) < position(second)
}

/// A filter without a config, which stands for its kind.
fn placeholder(kind: &HttpFilterKind) -> HttpFilter {
    HttpFilter {
        name: kind.name.to_owned(),
        ..HttpFilter::default()
    }
}

/// Moves kinds of filters as the fleet's EnvoyProxy says, one rule after the other. All filters of a kind move together
/// and keep their order.
fn reorder(filters: &mut Vec<HttpFilter>, rules: &[FilterPosition]) {
    for rule in rules {
        move_kind(filters, rule);
    }
}

/// Moves the filters of one kind before the first, or after the last, filter of another kind.
fn move_kind(filters: &mut Vec<HttpFilter>, rule: &FilterPosition) {
    let FilterPosition { name, before, after } = rule;
    let is_kind = |filter: &HttpFilter, kind: &str| filter.name.starts_with(kind);
    let anchor = match (before, after) {
        (Some(kind), _) => filters.iter().find(|filter| is_kind(filter, kind.as_str())),
        (None, Some(kind)) => filters.iter().rfind(|filter| is_kind(filter, kind.as_str())),
        (None, None) => None,
    };
    let Some(anchor) = anchor else { return };
    if is_kind(anchor, name.as_str()) {
        return;
    }
    let anchor_name = anchor.name.clone();

    let moved: Vec<HttpFilter> = filters
        .extract_if(.., |filter| is_kind(filter, name.as_str()))
        .collect();
    let position = match filters.iter().position(|filter| filter.name == anchor_name) {
        Some(index) if before.is_some() => index,
        Some(index) => index + 1,
        None => filters.len(),
    };
    filters.splice(position..position, moved);
}

#[cfg(test)]
mod tests {
    use gateway_api::envoy_proxy::filter_order::EnvoyFilter;

    use super::*;

    fn names(rules: &[FilterPosition]) -> Vec<String> {
        let mut filters: Vec<HttpFilter> = [
            "envoy.filters.http.cors",
            "envoy.filters.http.wasm/a/0",
            "envoy.filters.http.wasm/a/1",
            "envoy.filters.http.router",
        ]
        .into_iter()
        .map(|name| HttpFilter {
            name: name.to_owned(),
            ..HttpFilter::default()
        })
        .collect();
        reorder(&mut filters, rules);
        filters
            .into_iter()
            .map(|filter| filter.name.replace("envoy.filters.http.", ""))
            .collect()
    }

    #[test]
    fn filter_order_moves_all_filters_of_a_kind_together() {
        let before = FilterPosition {
            name: EnvoyFilter::Wasm,
            before: Some(EnvoyFilter::Cors),
            after: None,
        };
        assert_eq!(names(&[before]), ["wasm/a/0", "wasm/a/1", "cors", "router"]);
        let after = FilterPosition {
            name: EnvoyFilter::Cors,
            before: None,
            after: Some(EnvoyFilter::Wasm),
        };
        assert_eq!(names(&[after]), ["wasm/a/0", "wasm/a/1", "cors", "router"]);
        let absent = FilterPosition {
            name: EnvoyFilter::Cors,
            before: Some(EnvoyFilter::Lua),
            after: None,
        };
        assert_eq!(names(&[absent]), ["cors", "wasm/a/0", "wasm/a/1", "router"]);
    }

    #[test]
    fn default_http_filter_order_is_unchanged() {
        let kinds: Vec<&str> = ORDER
            .iter()
            .map(|kind| kind.name.trim_start_matches("envoy.filters.http."))
            .collect();
        let wanted = "custom_response custom_response/kept_headers \
                      health_check fault cors csrf header_mutation ext_authz api_key_auth basic_auth \
                      pre_auth_rbac oauth2 jwt_authn.client_headers jwt_authn stateful_session buffer \
                      bandwidth_limit/extended_response lua ext_proc wasm dynamic_modules geoip rbac \
                      external_auth rbac.dfp_loopback_deny local_ratelimit ratelimit bandwidth_limit grpc_web \
                      compressor/transcoded grpc_json_transcoder grpc_stats \
                      credential_injector compressor alternate_protocols_cache.alt_svc alternate_protocols_cache router";
        assert_eq!(kinds.join(" "), wanted);
    }

    #[test]
    fn route_guard_assumes_the_default_order_of_the_protections() {
        let assumed = route_guard::assumed_order();
        let mut actual: Vec<&str> = ORDER.iter().map(|kind| kind.name).collect();
        actual.retain(|name| assumed.contains(name));
        assert_eq!(actual, assumed);
    }

    #[test]
    fn default_filter_order_has_each_kind_once_and_ends_with_the_router() {
        let mut known: Vec<&str> = ORDER.iter().map(|kind| kind.name).collect();
        assert_eq!(known.last(), Some(&"envoy.filters.http.router"));
        known.sort_unstable();
        known.dedup();
        assert_eq!(known.len(), ORDER.len());
    }
}
