//! Bandwidth limits. A filter supports only one limit, so each direction has its own filter.

use gateway_ir::listener::http::HttpListener;
use gateway_ir::route::http::HttpRoute;
use gateway_ir::traffic::bandwidth_limit::{BandwidthLimit, BandwidthLimitConfig};

use crate::http_filters::kind::{self, HttpFilterKind};
use crate::listener::source::{ChainListener, HcmSource};
use crate::message::encode::pack;
use crate::message::pb::extensions::filters::http::bandwidth_limit::v3::BandwidthLimit as EnvoyBandwidthLimit;
use crate::message::pb::extensions::filters::http::bandwidth_limit::v3::bandwidth_limit::EnableMode;
use crate::message::pb::hcm::HttpFilter;
use crate::message::pb::route::Route;
use crate::message::pb::wkt;
use crate::problem::BuildError;

const STAT_PREFIX: &str = "http_bandwidth_limiter";
const REQUEST: &str = "envoy.filters.http.bandwidth_limit/request";
const RESPONSE: &str = "envoy.filters.http.bandwidth_limit/response";

pub(super) const KIND: HttpFilterKind = HttpFilterKind {
    route,
    ..HttpFilterKind::new("envoy.filters.http.bandwidth_limit", chain)
};

/// The response filter of a chain with extensions. A response must pass those first: an extension that holds the
/// response headers ends the response with the part of the body that the limit has released by then.
pub(super) const BEFORE_EXTENSIONS: HttpFilterKind = HttpFilterKind::new(RESPONSE, |source, chained| {
    let responses = limits(chained).any(|limit| limit.response.is_some()) && has_extensions(source);
    Ok(responses.then(|| disabled(RESPONSE)).into_iter().collect())
});

fn chain(source: &HcmSource<'_>, chained: &ChainListener<'_>) -> Result<Vec<HttpFilter>, BuildError> {
    let requests = limits(chained).any(|limit| limit.request.is_some());
    let responses = limits(chained).any(|limit| limit.response.is_some()) && !has_extensions(source);
    let names = requests
        .then_some(REQUEST)
        .into_iter()
        .chain(responses.then_some(RESPONSE));
    Ok(names.map(disabled).collect())
}

fn has_extensions(source: &HcmSource<'_>) -> bool {
    source
        .listeners
        .iter()
        .any(|chained| chained.routes.iter().any(|route| route.envoy_extensions.is_some()))
}

fn limits<'a>(chained: &'a ChainListener<'_>) -> impl Iterator<Item = &'a BandwidthLimit> {
    chained.routes.iter().filter_map(|route| limit(route))
}

fn disabled(name: &str) -> HttpFilter {
    let off = EnvoyBandwidthLimit {
        stat_prefix: STAT_PREFIX.to_owned(),
        enable_mode: EnableMode::Disabled.into(),
        ..EnvoyBandwidthLimit::default()
    };
    kind::disabled(name, &off)
}

fn route(route: &mut Route, source: &HttpRoute, _: &HttpListener) {
    let Some(BandwidthLimit { request, response }) = limit(source) else {
        return;
    };
    for (name, mode, limit) in [
        (REQUEST, EnableMode::Request, request),
        (RESPONSE, EnableMode::Response, response),
    ] {
        if let Some(limit) = limit {
            route
                .typed_per_filter_config
                .insert(name.to_owned(), pack(&config(mode, limit)));
        }
    }
}

fn limit(source: &HttpRoute) -> Option<&BandwidthLimit> {
    source.traffic.as_ref()?.bandwidth_limit.as_deref()
}

fn config(mode: EnableMode, source: &BandwidthLimitConfig) -> EnvoyBandwidthLimit {
    let BandwidthLimitConfig {
        limit_kibps,
        response_trailers,
    } = source;
    EnvoyBandwidthLimit {
        stat_prefix: STAT_PREFIX.to_owned(),
        enable_mode: mode.into(),
        limit_kbps: Some(wkt::UInt64Value { value: *limit_kibps }),
        enable_response_trailers: response_trailers.is_some(),
        response_trailer_prefix: response_trailers
            .as_ref()
            .and_then(|trailers| trailers.prefix.clone())
            .unwrap_or_default(),
        ..EnvoyBandwidthLimit::default()
    }
}
