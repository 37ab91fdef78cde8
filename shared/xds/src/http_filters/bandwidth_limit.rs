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
pub(super) const BEFORE_EXTENSIONS: HttpFilterKind = HttpFilterKind::new(RESPONSE, chain_before_extensions);

fn chain_before_extensions(source: &HcmSource<'_>, chained: &ChainListener<'_>) -> Result<Vec<HttpFilter>, BuildError> {
    if source.is_first(chained) && limits(source).any(|limit| limit.response.is_some()) && has_extensions(source) {
        return Ok(vec![disabled(RESPONSE)]);
    }
    Ok(Vec::new())
}

fn chain(source: &HcmSource<'_>, chained: &ChainListener<'_>) -> Result<Vec<HttpFilter>, BuildError> {
    let mut filters = Vec::new();
    if !source.is_first(chained) {
        return Ok(filters);
    }
    if limits(source).any(|limit| limit.request.is_some()) {
        filters.push(disabled(REQUEST));
    }
    if limits(source).any(|limit| limit.response.is_some()) && !has_extensions(source) {
        filters.push(disabled(RESPONSE));
    }
    Ok(filters)
}

fn has_extensions(source: &HcmSource<'_>) -> bool {
    source.routes().any(|route| route.envoy_extensions.is_some())
}

fn limits<'a>(source: &HcmSource<'a>) -> impl Iterator<Item = &'a BandwidthLimit> {
    source.routes().filter_map(limit)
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
    if let Some(limit) = request {
        let config = config(EnableMode::Request, limit);
        route.typed_per_filter_config.insert(REQUEST.to_owned(), pack(&config));
    }
    if let Some(limit) = response {
        let config = config(EnableMode::Response, limit);
        route.typed_per_filter_config.insert(RESPONSE.to_owned(), pack(&config));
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
