//! gRPC-JSON transcoding: one filter for each HTTPRouteFilter, which the routes that use it enable.

use gateway_api::http_route_filter::JsonPrintOptions;
use gateway_ir::listener::http::HttpListener;
use gateway_ir::route::grpc_json_transcoder::GrpcJsonTranscoder;
use gateway_ir::route::http::HttpRoute;

use crate::http_filters::kind::{self, HttpFilterKind};
use crate::listener::source::{ChainListener, HcmSource};
use crate::message::pb::extensions::filters::http::grpc_json_transcoder::v3 as pb;
use crate::message::pb::hcm::HttpFilter;
use crate::message::pb::route::Route;
use crate::message::pb::wkt::UInt64Value;
use crate::problem::BuildError;

pub(super) const KIND: HttpFilterKind = HttpFilterKind {
    route,
    effect: "converts the request to a gRPC call if it matches a method, and returns 400 for invalid JSON",
    ..HttpFilterKind::new("envoy.filters.http.grpc_json_transcoder", chain)
};

fn chain(_: &HcmSource<'_>, chained: &ChainListener<'_>) -> Result<Vec<HttpFilter>, BuildError> {
    let used = chained.routes.iter().filter_map(|route| route_transcoder(route));
    let distinct = kind::first_by_name(used, |transcoder| &transcoder.name);
    Ok(distinct.into_iter().map(filter).collect())
}

fn route(route: &mut Route, source: &HttpRoute, listener: &HttpListener) {
    let Some(transcoder) = route_transcoder(source) else {
        return;
    };
    kind::enable(route, filter_name(transcoder));

    // The filter buffers each message in full. Despite its name, the limit also applies to responses.
    let route_has_limit = source
        .traffic
        .as_ref()
        .is_some_and(|traffic| traffic.request_buffer.is_some());
    let listener_has_limit = listener
        .connection
        .as_ref()
        .is_some_and(|connection| connection.buffer_limit.is_some());
    if !route_has_limit && !listener_has_limit {
        route.request_body_buffer_limit = Some(UInt64Value {
            value: GrpcJsonTranscoder::BUFFER_LIMIT.into(),
        });
    }
}

/// A route that responds itself has none: the filter would respond first to a body that it can't convert.
fn route_transcoder(route: &HttpRoute) -> Option<&GrpcJsonTranscoder> {
    if route.direct_response.is_some() || route.redirect.is_some() {
        return None;
    }
    route.grpc_json_transcoder.as_deref()
}

fn filter_name(source: &GrpcJsonTranscoder) -> String {
    format!("{}/{}", KIND.name, source.name)
}

fn filter(source: &GrpcJsonTranscoder) -> HttpFilter {
    let GrpcJsonTranscoder {
        name: _,
        proto_descriptor_bin,
        services,
        print_options,
        ignore_unknown_query_parameters,
        convert_grpc_status,
    } = source;
    let descriptors = proto_descriptor_bin.as_slice().to_vec();
    let config = pb::GrpcJsonTranscoder {
        descriptor_set: Some(pb::grpc_json_transcoder::DescriptorSet::ProtoDescriptorBin(descriptors)),
        services: services.clone(),
        print_options: print_options.as_ref().map(printing),
        ignore_unknown_query_parameters: *ignore_unknown_query_parameters,
        convert_grpc_status: *convert_grpc_status,
        // Otherwise the gRPC path selects another route, whose authentication the request has already passed by.
        match_incoming_request_route: true,
        ..pb::GrpcJsonTranscoder::default()
    };
    kind::disabled(&filter_name(source), &config)
}

fn printing(source: &JsonPrintOptions) -> pb::grpc_json_transcoder::PrintOptions {
    let JsonPrintOptions {
        add_whitespace,
        always_print_primitive_fields,
        preserve_proto_field_names,
    } = source;
    pb::grpc_json_transcoder::PrintOptions {
        add_whitespace: add_whitespace.unwrap_or_default(),
        always_print_primitive_fields: always_print_primitive_fields.unwrap_or_default(),
        preserve_proto_field_names: preserve_proto_field_names.unwrap_or_default(),
        ..pb::grpc_json_transcoder::PrintOptions::default()
    }
}
