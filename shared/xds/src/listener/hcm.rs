//! The HTTP connection manager of a filter chain.

use gateway_api::client_traffic_policy::requests::{
    ForwardProtoConfig as ForwardProto, PathEscapedSlashAction, RequestIdAction, WithUnderscoresAction, XfccCertData,
    XfccForwardMode,
};
use gateway_api::envoy_proxy::RequestIdExtensionAction;
use gateway_ir::listener::client_settings::{HeaderSettings, Http1Settings, Http10Settings, MAX_HTTP2_FIELD_KIB};
use gateway_ir::listener::http::HttpListener;

use super::client_ip::{detect_client, untrusted_headers};
use super::header_mutation::early_mutations;
use super::late_headers;
use super::source::HcmSource;
use crate::cluster::protocol_options::{listener_http1, listener_http2};
use crate::http_filters::http_filters;
use crate::http_filters::security::geo_ip;
use crate::message::encode::pack;
use crate::message::pb::core::{
    Http2ProtocolOptions, Http3ProtocolOptions, SchemeHeaderTransformation, http_protocol_options,
};
use crate::message::pb::extensions::request_id::uuid::v3::UuidRequestIdConfig;
use crate::message::pb::hcm::http_connection_manager::{
    CodecType, ForwardClientCertDetails, SetCurrentClientCertDetails,
};
use crate::message::pb::hcm::{
    ForwardProtoConfig, HttpConnectionManager, Rds, RequestIdExtension, http_connection_manager,
};
use crate::message::values::{ads, boolean, duration, percent, uint32};
use crate::options::XdsBuildOptions;
use crate::problem::BuildError;
use crate::telemetry::access_log::{AccessLogSite, access_logs};
use crate::telemetry::tracing::listener_tracing;

/// The connection manager; for QUIC, HTTP/3 only.
pub(super) fn connection_manager(source: &HcmSource<'_>, quic: bool) -> Result<HttpConnectionManager, BuildError> {
    let listener = source.listener;
    let headers = listener.headers.as_ref();
    let mut removed_headers = untrusted_headers(listener)?;
    // Strip geolocation headers from requests, or a client could spoof them when its address isn't in the database.
    removed_headers.extend(geo_ip::headers(source.routes()));

    let rds = Rds {
        config_source: Some(ads()),
        route_config_name: source.route_config.to_owned(),
    };
    let mut manager = HttpConnectionManager {
        stat_prefix: stat_prefix(listener, source.options),
        route_specifier: Some(http_connection_manager::RouteSpecifier::Rds(rds)),
        access_log: access_logs(source.access_log, AccessLogSite::Route)?,
        local_reply_config: late_headers::local_reply_config(source)?,
        tracing: source.tracing.map(listener_tracing).transpose()?,
        early_header_mutation_extensions: early_mutations(headers, &removed_headers)?,
        request_id_extension: listener.request_id.and_then(request_id_extension),
        http_filters: http_filters(source)?,
        ..HttpConnectionManager::default()
    };

    set_http_versions(&mut manager, source, quic);
    set_url_handling(&mut manager, listener);
    set_header_handling(&mut manager, headers);
    detect_client(&mut manager, listener)?;
    forward_client_certificate(&mut manager, headers);
    set_request_ids(&mut manager, headers);
    set_timeouts_and_limits(&mut manager, listener);
    Ok(manager)
}

/// The connection manager of a listener without routes and policies.
pub(super) fn default_manager() -> Result<HttpConnectionManager, BuildError> {
    let mut listener = HttpListener::default();
    listener.path.merge_slashes = true;
    listener.path.escaped_slashes_action = Some(PathEscapedSlashAction::UnescapeAndRedirect);
    let source = HcmSource {
        listener: &listener,
        listeners: &[],
        route_config: "",
        access_log: None,
        tracing: None,
        filter_order: &[],
        options: &XdsBuildOptions::default(),
    };
    connection_manager(&source, false)
}

/// Sets which HTTP versions `manager` serves, and their options.
fn set_http_versions(manager: &mut HttpConnectionManager, source: &HcmSource<'_>, quic: bool) {
    let listener = source.listener;
    if quic {
        manager.codec_type = CodecType::Http3.into();
        manager.http3_protocol_options = Some(Http3ProtocolOptions::default());
    } else {
        manager.codec_type = tcp_codec(listener).into();
    }

    manager.http_protocol_options = listener_http1(http1(source).as_ref());
    manager.http2_protocol_options = Some(Http2ProtocolOptions {
        max_header_field_size_kb: listener.headers.as_ref().and_then(http2_field_limit).map(uint32),
        ..listener_http2(listener.http2.as_ref())
    });
}

/// Sets how the path, host and scheme of a request are normalized.
fn set_url_handling(manager: &mut HttpConnectionManager, listener: &HttpListener) {
    manager.normalize_path = Some(boolean(true));
    manager.merge_slashes = listener.path.merge_slashes;
    manager.path_with_escaped_slashes_action = escaped_slashes(listener.path.escaped_slashes_action).into();
    manager.strip_trailing_host_dot = listener.host.as_ref().is_some_and(|host| host.strip_trailing_host_dot);

    manager.forward_proto_config = listener.forward_proto_config.as_ref().map(forward_proto);
    if listener.match_backend_scheme {
        manager.scheme_header_transformation = Some(SchemeHeaderTransformation {
            match_upstream: true,
            ..SchemeHeaderTransformation::default()
        });
    }
}

/// Sets which request headers are accepted, and keeps Envoy from setting `server: envoy`.
fn set_header_handling(manager: &mut HttpConnectionManager, headers: Option<&HeaderSettings>) {
    manager.server_header_transformation = http_connection_manager::ServerHeaderTransformation::PassThrough.into();
    manager.max_request_headers_kb = headers.and_then(|headers| headers.max_request_headers_kb).map(uint32);
    let common = manager.common_http_protocol_options.get_or_insert_default();
    common.headers_with_underscores_action = underscores(headers).into();
}

/// The HTTP versions that the listener serves over TCP. Envoy completes a handshake without a common ALPN protocol, so
/// only the codec keeps a client from using a version that the listener doesn't offer.
fn tcp_codec(listener: &HttpListener) -> CodecType {
    let Some(offered) = listener.tls.as_ref().and_then(|tls| tls.alpn_protocols.as_ref()) else {
        return CodecType::Auto;
    };
    let has_http1 = offered.iter().any(|name| name == "http/1.1" || name == "http/1.0");
    let has_http2 = offered.iter().any(|name| name == "h2");
    match (has_http1, has_http2) {
        (true, false) => CodecType::Http1,
        (false, true) => CodecType::Http2,
        (true, true) | (false, false) => CodecType::Auto,
    }
}

/// The HTTP/1 settings. Listeners that share a connection manager differ only in the default host for HTTP/1.0, which
/// is that of the first listener by name that has one.
fn http1(source: &HcmSource<'_>) -> Option<Http1Settings> {
    let mut settings = source.listener.http1.clone()?;
    let listeners = source.listeners.iter().map(|chained| chained.listener);
    let first_with_host = listeners
        .filter(|listener| http10_with_default_host(listener).is_some())
        .min_by_key(|listener| &listener.core.name);
    if let Some(listener) = first_with_host {
        settings.http10 = http10_with_default_host(listener).cloned();
    }
    Some(settings)
}

/// The listener's HTTP/1.0 settings, if they have a default host.
fn http10_with_default_host(listener: &HttpListener) -> Option<&Http10Settings> {
    let http10 = listener.http1.as_ref()?.http10.as_ref();
    http10.filter(|http10| http10.default_host.is_some())
}

/// The limit of one HTTP/2 header, if the limit of all headers is above Envoy's default for it.
fn http2_field_limit(headers: &HeaderSettings) -> Option<u32> {
    const DEFAULT_KIB: u32 = 64;
    headers
        .max_request_headers_kb
        .filter(|limit| *limit > DEFAULT_KIB)
        .map(|limit| limit.min(MAX_HTTP2_FIELD_KIB))
}

/// The prefix of the listener's statistics.
pub(crate) fn stat_prefix(listener: &HttpListener, options: &XdsBuildOptions) -> String {
    let scheme = if listener.tls.is_some() { "https" } else { "http" };
    let port = if options.name_scheme_v2 {
        listener.core.external_port
    } else {
        listener.core.port
    };
    format!("{scheme}-{port}")
}

fn forward_proto(source: &ForwardProto) -> ForwardProtoConfig {
    let ForwardProto {
        https_destination_ports,
        http_destination_ports,
    } = source.clone();
    ForwardProtoConfig {
        https_destination_ports,
        http_destination_ports,
    }
}

const fn escaped_slashes(
    source: Option<PathEscapedSlashAction>,
) -> http_connection_manager::PathWithEscapedSlashesAction {
    use http_connection_manager::PathWithEscapedSlashesAction as Action;
    match source {
        Some(PathEscapedSlashAction::KeepUnchanged) => Action::KeepUnchanged,
        Some(PathEscapedSlashAction::RejectRequest) => Action::RejectRequest,
        Some(PathEscapedSlashAction::UnescapeAndRedirect) => Action::UnescapeAndRedirect,
        Some(PathEscapedSlashAction::UnescapeAndForward) => Action::UnescapeAndForward,
        None => Action::ImplementationSpecificDefault,
    }
}

fn underscores(headers: Option<&HeaderSettings>) -> http_protocol_options::HeadersWithUnderscoresAction {
    use http_protocol_options::HeadersWithUnderscoresAction as Action;
    match headers.and_then(|headers| headers.with_underscores_action) {
        Some(WithUnderscoresAction::Allow) => Action::Allow,
        Some(WithUnderscoresAction::DropHeader) => Action::DropHeader,
        Some(WithUnderscoresAction::RejectRequest) | None => Action::RejectRequest,
    }
}

/// Sets how `x-forwarded-client-cert` is handled, and which certificate details Envoy writes into it.
fn forward_client_certificate(manager: &mut HttpConnectionManager, headers: Option<&HeaderSettings>) {
    let Some(source) = headers.and_then(|headers| headers.x_forwarded_client_cert.as_ref()) else {
        return;
    };
    let mode = match source.mode {
        Some(XfccForwardMode::Sanitize) | None => ForwardClientCertDetails::Sanitize,
        Some(XfccForwardMode::ForwardOnly) => ForwardClientCertDetails::ForwardOnly,
        Some(XfccForwardMode::AppendForward) => ForwardClientCertDetails::AppendForward,
        Some(XfccForwardMode::SanitizeSet) => ForwardClientCertDetails::SanitizeSet,
        Some(XfccForwardMode::AlwaysForwardOnly) => ForwardClientCertDetails::AlwaysForwardOnly,
    };
    manager.forward_client_cert_details = mode.into();

    let writes_details = matches!(
        mode,
        ForwardClientCertDetails::AppendForward | ForwardClientCertDetails::SanitizeSet
    );
    if writes_details && !source.cert_details_to_add.is_empty() {
        let has = |data| source.cert_details_to_add.contains(&data);
        manager.set_current_client_cert_details = Some(SetCurrentClientCertDetails {
            cert: has(XfccCertData::Cert),
            chain: has(XfccCertData::Chain),
            dns: has(XfccCertData::Dns),
            issuer: has(XfccCertData::Issuer),
            subject: has(XfccCertData::Subject).then(|| boolean(true)),
            uri: has(XfccCertData::Uri),
            ..SetCurrentClientCertDetails::default()
        });
    }
}

/// Sets whether Envoy generates `x-request-id`, and whether it keeps a client's.
fn set_request_ids(manager: &mut HttpConnectionManager, headers: Option<&HeaderSettings>) {
    let Some(action) = headers.and_then(|headers| headers.request_id) else {
        return;
    };
    let (generate, preserve) = match action {
        RequestIdAction::PreserveOrGenerate => (true, true),
        RequestIdAction::Preserve => (false, true),
        RequestIdAction::Generate => (true, false),
        RequestIdAction::Disable => (false, false),
    };
    manager.generate_request_id = Some(boolean(generate));
    manager.preserve_external_request_id = preserve;
}

/// Envoy does both, packing and sampling, by default.
fn request_id_extension(action: RequestIdExtensionAction) -> Option<RequestIdExtension> {
    let (pack_reason, sample) = match action {
        RequestIdExtensionAction::PackAndSample => return None,
        RequestIdExtensionAction::Pack => (true, false),
        RequestIdExtensionAction::Sample => (false, true),
        RequestIdExtensionAction::Disable => (false, false),
    };
    Some(RequestIdExtension {
        typed_config: Some(pack(&UuidRequestIdConfig {
            pack_trace_reason: Some(boolean(pack_reason)),
            use_request_id_for_trace_sampling: Some(boolean(sample)),
        })),
    })
}

fn set_timeouts_and_limits(manager: &mut HttpConnectionManager, listener: &HttpListener) {
    let common = manager.common_http_protocol_options.get_or_insert_default();

    if let Some(timeout) = listener.timeout.as_ref().and_then(|timeout| timeout.http.as_ref()) {
        common.idle_timeout = timeout.idle_timeout.map(duration);
        manager.request_timeout = timeout.request_received_timeout.map(duration);
        manager.request_headers_timeout = timeout.request_headers_received_timeout.map(duration);
        manager.stream_idle_timeout = timeout.stream_idle_timeout.map(duration);
    }

    if let Some(connection) = &listener.connection
        && let Some(limit) = &connection.limit
    {
        common.max_connection_duration = limit.max_connection_duration.map(duration);
        common.max_connection_duration_jitter = limit.max_connection_duration_jitter.map(percent);
        common.max_requests_per_connection = limit.max_requests_per_connection.map(uint32);
        common.max_stream_duration = limit.max_stream_duration.map(duration);

        // Envoy asks HTTP/1 clients to close the connection instead of cutting them off, unless that is disabled.
        let http1 = listener.http1.as_ref();
        let is_disabled = http1.is_some_and(|http1| http1.disable_safe_max_connection_duration);
        manager.http1_safe_max_connection_duration = limit.max_connection_duration.is_some() && !is_disabled;
    }
}
