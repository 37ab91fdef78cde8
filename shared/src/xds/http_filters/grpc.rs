//! gRPC-Web and gRPC method statistics. If listeners share a connection manager, only the first one's settings apply.

use super::super::problem::Invalid;
use crate::ir::listener::client_settings::GrpcSettings;
use crate::xds::listener::source::{ChainListener, HcmSource};
use crate::xds::message::encode::pack;
use crate::xds::message::pb::extensions::filters::http::grpc_stats::v3::{
    FilterConfig, filter_config::PerMethodStatSpecifier,
};
use crate::xds::message::pb::extensions::filters::http::grpc_web::v3::GrpcWeb;
use crate::xds::message::pb::hcm::{HttpFilter, http_filter};
use crate::xds::message::pb::wkt::Any;
use crate::xds::message::values::boolean;

pub(super) fn web(source: &HcmSource<'_>, _: &ChainListener<'_>) -> Result<Vec<HttpFilter>, Invalid> {
    let wanted = settings(source).and_then(|grpc| grpc.enable_grpc_web).unwrap_or_default();
    Ok(wanted.then(|| filter("envoy.filters.http.grpc_web", pack(&GrpcWeb {}))).into_iter().collect())
}

pub(super) fn stats(source: &HcmSource<'_>, _: &ChainListener<'_>) -> Result<Vec<HttpFilter>, Invalid> {
    let wanted = settings(source).and_then(|grpc| grpc.enable_grpc_stats).unwrap_or_default();
    let config = || FilterConfig {
        emit_filter_state: true,
        per_method_stat_specifier: Some(PerMethodStatSpecifier::StatsForAllMethods(boolean(true))),
        ..FilterConfig::default()
    };
    Ok(wanted.then(|| filter("envoy.filters.http.grpc_stats", pack(&config()))).into_iter().collect())
}

fn settings<'a>(source: &HcmSource<'a>) -> Option<&'a GrpcSettings> {
    source.listener.grpc.as_ref()
}

fn filter(name: &str, config: Any) -> HttpFilter {
    HttpFilter {
        name: name.to_owned(),
        config_type: Some(http_filter::ConfigType::TypedConfig(config)),
        ..HttpFilter::default()
    }
}
