//! gRPC-Web and gRPC method statistics. If listeners share a connection manager, only the first one's settings apply.

use gateway_ir::listener::client_settings::GrpcSettings;

use crate::http_filters::kind::{self, HttpFilterKind};
use crate::listener::source::{ChainListener, HcmSource};
use crate::message::pb::extensions::filters::http::grpc_stats::v3::FilterConfig;
use crate::message::pb::extensions::filters::http::grpc_stats::v3::filter_config::PerMethodStatSpecifier;
use crate::message::pb::extensions::filters::http::grpc_web::v3::GrpcWeb;
use crate::message::pb::hcm::HttpFilter;
use crate::message::values::boolean;
use crate::problem::BuildError;

pub(super) const WEB: HttpFilterKind = HttpFilterKind::new("envoy.filters.http.grpc_web", web);
pub(super) const STATS: HttpFilterKind = HttpFilterKind::new("envoy.filters.http.grpc_stats", stats);

fn web(source: &HcmSource<'_>, _: &ChainListener<'_>) -> Result<Vec<HttpFilter>, BuildError> {
    let wanted = settings(source).and_then(|grpc| grpc.enable_grpc_web).unwrap_or_default();
    Ok(wanted.then(|| kind::filter(WEB.name, &GrpcWeb {})).into_iter().collect())
}

fn stats(source: &HcmSource<'_>, _: &ChainListener<'_>) -> Result<Vec<HttpFilter>, BuildError> {
    let wanted = settings(source).and_then(|grpc| grpc.enable_grpc_stats).unwrap_or_default();
    let config = || FilterConfig {
        emit_filter_state: true,
        per_method_stat_specifier: Some(PerMethodStatSpecifier::StatsForAllMethods(boolean(true))),
        ..FilterConfig::default()
    };
    Ok(wanted.then(|| kind::filter(STATS.name, &config())).into_iter().collect())
}

fn settings<'a>(source: &HcmSource<'a>) -> Option<&'a GrpcSettings> {
    source.listener.grpc.as_ref()
}
