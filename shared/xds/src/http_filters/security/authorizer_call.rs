//! Keeps a client's headers from steering the call to an HTTP authorization service.
//!
//! If a call has a gRPC content type, Envoy reports its failure with the status 200, and `ext_authz` then admits the
//! request. Envoy compares the type byte for byte, so the call gets an equivalent spelling.

use gateway_ir::destination::{AppProtocol, RouteDestination};

pub(super) const CONTENT_TYPE: &str = "content-type";

/// The beginnings of the headers that set the timeouts, retries and statistics of a call.
const ROUTER_HEADERS: [&str; 6] = [
    "x-envoy-expected-rq-timeout-ms",
    "x-envoy-hedge-",
    "x-envoy-max-retries",
    "x-envoy-retriable-",
    "x-envoy-retry-",
    "x-envoy-upstream-",
];

/// Whether Envoy's router would obey `header`, so that a call must not have it.
pub(super) fn is_router_header(header: &str) -> bool {
    let header = header.to_ascii_lowercase();
    ROUTER_HEADERS.iter().any(|beginning| header.starts_with(beginning))
}

/// The format string for the content type of a call to `service`. It is empty if the request has none.
pub(super) fn content_type_format(service: &RouteDestination) -> String {
    let value = format!("request.headers['{CONTENT_TYPE}']");
    let is_grpc = format!("{value} == 'application/grpc' || {value}.startsWith('application/grpc+')");
    let beginning = if is_http1(service) {
        // An HTTP/1.1 server drops the space, and so reads the client's value.
        " a"
    } else {
        // HTTP/2 forbids that space. Media types are case-insensitive.
        "A"
    };
    // Envoy's CEL can't concatenate strings.
    let respelled = format!("re.extract({value}, '^a(.*)', '{beginning}\\\\1')");
    format!("%CEL('{CONTENT_TYPE}' in request.headers ? ({is_grpc} ? {respelled} : {value}) : '')%")
}

/// Whether every call to `service` uses HTTP/1.1. With TLS, the version can be negotiated.
fn is_http1(service: &RouteDestination) -> bool {
    let mut backends = service.settings.iter();
    service.backend_cluster_refs.is_empty()
        && backends.all(|backend| backend.protocol == Some(AppProtocol::Http) && backend.tls.is_none())
}
