//! Request buffering: whether requests are read in full before they are forwarded, and up to what size.

use gateway_api::backend_traffic_policy::{RequestBuffer as Spec, RequestBufferMode};
use gateway_ir::traffic::request_buffer::RequestBuffer;
use k8s_openapi::apimachinery::pkg::api::resource::Quantity;

use crate::engine::view::TrackedResources;
use crate::policies::setting_fault::FaultCollector;

/// The buffer; none where its limit can't be used.
pub(super) fn request_buffer(
    view: &TrackedResources<'_>,
    spec: &Spec,
    faults: &mut FaultCollector,
) -> Option<RequestBuffer> {
    const PATH: [&str; 2] = ["requestBuffer", "limit"];
    let Spec { limit, mode } = spec;
    let Some(limit) = limit else {
        faults.reject(&PATH, "is required: set the maximum request size");
        return None;
    };
    let bytes = limit.whole().and_then(|bytes| u32::try_from(bytes).ok());
    if matches!(bytes, None | Some(0)) {
        let message = format!("{limit} must be a number of bytes, at least 1 and below 4Gi, such as 1Mi");
        faults.reject(&PATH, message);
        return None;
    }

    // With a mode, the limit is also set on the route.
    let mode = mode.unwrap_or(RequestBufferMode::BufferAndLimit);
    let limits_route = mode == RequestBufferMode::LimitOnly || view.conventions(None, None).route_buffer_limits;
    Some(RequestBuffer {
        limit: Quantity(limit.0.clone()),
        mode: limits_route.then_some(mode),
    })
}
