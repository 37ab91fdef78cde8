//! gRPC-Web and gRPC method statistics. Listeners that share a connection manager share these filters.

use gateway_ir::listener::client_settings::GrpcSettings;
use gateway_ir::listener::http::HttpListener;
use gateway_ir::route::http::HttpRoute;

use crate::http_filters::kind::{self, HttpFilterKind};
use crate::listener::source::{ChainListener, HcmSource};
use crate::message::encode::pack;
use crate::message::pb::extensions::filters::http::grpc_stats::v3::FilterConfig;
use crate::message::pb::extensions::filters::http::grpc_stats::v3::filter_config::PerMethodStatSpecifier;
use crate::message::pb::extensions::filters::http::grpc_web::v3::GrpcWeb;
use crate::message::pb::hcm::HttpFilter;
use crate::message::pb::route::{FilterConfig as RouteFilterConfig, Route};
use crate::message::values::boolean;
use crate::problem::BuildError;

pub(super) const WEB: HttpFilterKind = HttpFilterKind {
    route: exempt_from_web,
    ..HttpFilterKind::new("envoy.filters.http.grpc_web", web)
};
pub(super) const STATS: HttpFilterKind = HttpFilterKind::new("envoy.filters.http.grpc_stats", stats);

fn web(source: &HcmSource<'_>, chained: &ChainListener<'_>) -> Result<Vec<HttpFilter>, BuildError> {
    if !source.is_first(chained) || !is_enabled(source, |grpc| grpc.enable_grpc_web) {
        return Ok(Vec::new());
    }
    Ok(vec![kind::filter(WEB.name, &GrpcWeb {})])
}

/// The backend of an HTTPRoute may speak gRPC-Web itself, so a GRPCRoute next to it must not convert its requests.
fn exempt_from_web(route: &mut Route, source: &HttpRoute, listener: &HttpListener) {
    if listener.grpc_web_for_grpc_routes_only && !source.is_http2 {
        let disabled = RouteFilterConfig {
            disabled: true,
            ..RouteFilterConfig::default()
        };
        route
            .typed_per_filter_config
            .insert(WEB.name.to_owned(), pack(&disabled));
    }
}

fn stats(source: &HcmSource<'_>, chained: &ChainListener<'_>) -> Result<Vec<HttpFilter>, BuildError> {
    if !source.is_first(chained) || !is_enabled(source, |grpc| grpc.enable_grpc_stats) {
        return Ok(Vec::new());
    }
    let config = FilterConfig {
        emit_filter_state: true,
        per_method_stat_specifier: Some(PerMethodStatSpecifier::StatsForAllMethods(boolean(true))),
        ..FilterConfig::default()
    };
    Ok(vec![kind::filter(STATS.name, &config)])
}

/// Whether a listener of the connection manager enables `setting`, and none disables it.
fn is_enabled(source: &HcmSource<'_>, setting: fn(&GrpcSettings) -> Option<bool>) -> bool {
    let mut is_enabled = false;
    for chained in source.listeners {
        match chained.listener.grpc.as_ref().and_then(setting) {
            Some(true) => is_enabled = true,
            Some(false) => return false,
            None => {}
        }
    }
    is_enabled
}
