//! Finds the formats, headers and CEL expressions whose result changes when a rule's cluster is shared.

use gateway_ir::extensions::ext_proc::ExtProc;
use gateway_ir::listener::client_settings::HeaderSettings;
use gateway_ir::listener::header_mutation::HeaderMutation;
use gateway_ir::route::custom_response::CustomResponse;
use gateway_ir::route::header::AddHeader;
use gateway_ir::route::http::HttpRoute;
use gateway_ir::traffic::TrafficFeatures;

/// The parts of a format that read the cluster's name.
const NAME_FIELDS: [&str; 2] = ["%UPSTREAM_CLUSTER", "xds.cluster_name"];

/// The parts of a format that read the cluster's metadata.
const METADATA_FIELDS: [&str; 3] = ["%CLUSTER_METADATA", "METADATA(CLUSTER", "xds.cluster_metadata"];

/// How the attributes of `xds` begin that are the same with any cluster.
const OTHER_ATTRIBUTES: [&str; 5] = [".route_", ".virtual_host_", ".listener_", ".filter_chain_", ".node"];

/// Whether a CEL expression may read the cluster. It can also select an attribute as in `xds['cluster_name']`.
pub(super) fn in_expression(expression: &str) -> bool {
    let is_other = |rest: &str| OTHER_ATTRIBUTES.into_iter().any(|name| rest.starts_with(name));
    !expression.split("xds").skip(1).all(is_other)
}

/// Whether a format, such as a header value or a trace tag, reads the cluster's name or metadata.
pub(super) fn in_format(format: &str) -> bool {
    if NAME_FIELDS
        .into_iter()
        .chain(METADATA_FIELDS)
        .any(|field| format.contains(field))
    {
        return true;
    }
    let mut commands = format.split("CEL(").skip(1);
    commands.any(|rest| rest.split(")%").next().is_some_and(in_expression))
}

/// Whether an access log format reads the cluster's metadata, or has only the cluster's name to identify the route.
pub(super) fn in_log_format(format: &str) -> bool {
    let reads_metadata = METADATA_FIELDS.into_iter().any(|field| format.contains(field));
    reads_metadata || (in_format(format) && !format.contains("%ROUTE_NAME"))
}

/// Whether a tag or span name of a route's tracing reads the cluster.
pub(crate) fn in_tracing(traffic: &TrafficFeatures) -> bool {
    let Some(tracing) = traffic
        .telemetry
        .as_ref()
        .and_then(|telemetry| telemetry.tracing.as_ref())
    else {
        return false;
    };
    let in_name = tracing
        .span_name
        .as_ref()
        .is_some_and(|name| in_format(&name.client) || in_format(&name.server));
    in_name || tracing.tags.iter().any(|tag| in_format(&tag.value))
}

/// Whether an external processor is sent an attribute of the cluster.
pub(crate) fn in_processor(processor: &ExtProc) -> bool {
    let mut attributes = processor
        .request_attributes
        .iter()
        .chain(&processor.response_attributes);
    attributes.any(|attribute| in_expression(attribute))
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
