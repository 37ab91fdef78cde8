//! The router, which ends every chain.

use crate::http_filters::kind::{self, HttpFilterKind};
use crate::listener::source::{ChainListener, HcmSource};
use crate::message::pb::accesslog::AccessLog;
use crate::message::pb::extensions::filters::http::router::v3::Router;
use crate::message::pb::extensions::filters::http::router::v3::router::UpstreamAccessLogOptions;
use crate::message::pb::hcm::HttpFilter;
use crate::problem::BuildError;
use crate::telemetry::access_log::{AccessLogSite, access_logs};

pub(super) const KIND: HttpFilterKind = HttpFilterKind::new("envoy.filters.http.router", chain);

fn chain(source: &HcmSource<'_>, chained: &ChainListener<'_>) -> Result<Vec<HttpFilter>, BuildError> {
    let envoy_headers = chained
        .listener
        .headers
        .as_ref()
        .is_some_and(|headers| headers.enable_envoy_headers);
    Ok(vec![filter(
        envoy_headers,
        access_logs(source.access_log, AccessLogSite::Upstream)?,
    )])
}

/// The filter; with logs of upstream attempts, each is written when its stream ends.
pub(crate) fn filter(envoy_headers: bool, upstream_log: Vec<AccessLog>) -> HttpFilter {
    let config = Router {
        suppress_envoy_headers: !envoy_headers,
        upstream_log_options: (!upstream_log.is_empty()).then(|| UpstreamAccessLogOptions {
            flush_upstream_log_on_upstream_stream: true,
            ..UpstreamAccessLogOptions::default()
        }),
        upstream_log,
        ..Router::default()
    };
    kind::filter(KIND.name, &config)
}
