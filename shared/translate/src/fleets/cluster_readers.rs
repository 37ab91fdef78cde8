//! Finds the formats, headers and CEL expressions whose result changes when a rule's cluster is shared.

use gateway_ir::listener::client_settings::HeaderSettings;
use gateway_ir::listener::header_mutation::HeaderMutation;
use gateway_ir::route::custom_response::CustomResponse;
use gateway_ir::route::header::AddHeader;
use gateway_ir::route::http::HttpRoute;

/// The parts of a format that read the cluster's name or metadata.
const CLUSTER_FIELDS: [&str; 4] = [
    "%UPSTREAM_CLUSTER",
    "%CLUSTER_METADATA",
    "METADATA(CLUSTER",
    "xds.cluster_",
];

/// Whether an access log format or a header value reads the cluster's name or metadata.
pub(super) fn in_format(format: &str) -> bool {
    CLUSTER_FIELDS.into_iter().any(|field| format.contains(field))
}

fn in_headers(headers: &[AddHeader]) -> bool {
    let mut values = headers.iter().flat_map(|header| &header.value);
    values.any(|value| in_format(value.as_str()))
}

/// Whether a header that the filters of a rule add reads the cluster.
pub(crate) fn in_route(route: &HttpRoute) -> bool {
    in_headers(&route.add_request_headers) || in_headers(&route.add_response_headers)
}

/// Whether a header of a custom response reads the cluster.
pub(crate) fn in_response(response: &CustomResponse) -> bool {
    in_headers(&response.add_response_headers) || response.content_type.as_deref().is_some_and(in_format)
}

/// Whether a header that a listener adds reads the cluster. Early request headers are added before there is one.
pub(super) fn in_listener(headers: &HeaderSettings) -> bool {
    for mutation in &headers.late_response_header_mutations {
        if let HeaderMutation::Write(write) = mutation
            && in_format(write.value.as_str())
        {
            return true;
        }
    }
    in_headers(&headers.late_add_response_headers)
}
