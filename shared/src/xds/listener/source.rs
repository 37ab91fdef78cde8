//! What the HTTP connection manager of a filter chain is made from.

use crate::api::envoy_proxy::filter_order::FilterPosition;
use crate::ir::listener::http::HttpListener;
use crate::ir::route::http::HttpRoute;
use crate::ir::telemetry::access_log::AccessLog;
use crate::ir::telemetry::tracing::Tracing;
use crate::xds::options::Options;

/// All inputs for building a connection manager.
#[derive(Clone, Copy, Debug)]
pub(in crate::xds) struct HcmSource<'a> {
    /// The listener it is made for.
    pub(in crate::xds) listener: &'a HttpListener,
    /// Every listener that shares the connection manager, `listener` first.
    pub(in crate::xds) listeners: &'a [ChainListener<'a>],
    /// The name of its route configuration.
    pub(in crate::xds) route_config: &'a str,
    pub(in crate::xds) access_log: Option<&'a AccessLog>,
    pub(in crate::xds) tracing: Option<&'a Tracing>,
    pub(in crate::xds) filter_order: &'a [FilterPosition],
    pub(in crate::xds) options: &'a Options,
}

/// A listener of a filter chain, with its routes that need HTTP filters. Plaintext listeners on one port share a chain,
/// since their connections can't be distinguished.
#[derive(Clone, Debug)]
pub(in crate::xds) struct ChainListener<'a> {
    pub(in crate::xds) listener: &'a HttpListener,
    pub(in crate::xds) routes: Vec<&'a HttpRoute>,
}
