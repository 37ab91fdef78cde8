//! Request buffering. The filter is disabled by default; each route that uses it sets its own limit.
//! In mode `LimitOnly` a route has only the limit, for what other filters buffer.

use gateway_api::kubernetes::quantity::Quantity;
use gateway_ir::listener::http::HttpListener;
use gateway_ir::route::http::HttpRoute;
use gateway_ir::traffic::request_buffer::RequestBuffer;

use crate::http_filters::kind::{self, HttpFilterKind};
use crate::listener::source::{ChainListener, HcmSource};
use crate::message::encode::pack;
use crate::message::pb::extensions::filters::http::buffer::v3::buffer_per_route::Override;
use crate::message::pb::extensions::filters::http::buffer::v3::{Buffer, BufferPerRoute};
use crate::message::pb::hcm::HttpFilter;
use crate::message::pb::route::Route;
use crate::message::pb::wkt::UInt64Value;
use crate::message::values::uint32;
use crate::problem::BuildError;

const NAME: &str = "envoy.filters.http.buffer";

pub(super) const KIND: HttpFilterKind = HttpFilterKind {
    route,
    validate,
    ..HttpFilterKind::new(NAME, chain)
};

fn chain(_: &HcmSource<'_>, chained: &ChainListener<'_>) -> Result<Vec<HttpFilter>, BuildError> {
    // Envoy requires a limit here although every route overrides it, so use the first route's.
    for settings in chained.routes.iter().filter_map(|route| settings(route)) {
        if settings.buffers()
            && let Ok(limit) = bytes(settings)
        {
            return Ok(vec![kind::disabled(NAME, &buffer(limit))]);
        }
    }
    Ok(Vec::new())
}

fn route(route: &mut Route, source: &HttpRoute, _: &HttpListener) {
    let Some(settings) = settings(source) else { return };
    let Ok(bytes) = bytes(settings) else { return };
    if settings.mode.is_some() {
        route.request_body_buffer_limit = Some(UInt64Value { value: bytes.into() });
    }
    if settings.buffers() {
        let config = BufferPerRoute {
            r#override: Some(Override::Buffer(buffer(bytes))),
        };
        route.typed_per_filter_config.insert(NAME.to_owned(), pack(&config));
    }
}

/// Checks that the limit is in the range Envoy accepts.
fn validate(source: &HttpRoute, _: &HttpListener) -> Result<(), BuildError> {
    if let Some(settings) = settings(source) {
        bytes(settings)?;
    }
    Ok(())
}

fn settings(source: &HttpRoute) -> Option<&RequestBuffer> {
    source.traffic.as_ref()?.request_buffer.as_deref()
}

fn bytes(source: &RequestBuffer) -> Result<u32, BuildError> {
    let RequestBuffer { limit, mode: _ } = source;
    let bytes = Quantity(limit.0.clone())
        .value()
        .and_then(|bytes| u32::try_from(bytes).ok());
    bytes.filter(|bytes| *bytes > 0).ok_or_else(|| {
        BuildError::new(
            "traffic.requestBuffer",
            format!("{:?} must be a size from 1 to 4294967295", limit.0),
        )
    })
}

const fn buffer(bytes: u32) -> Buffer {
    Buffer {
        max_request_bytes: Some(uint32(bytes)),
    }
}
