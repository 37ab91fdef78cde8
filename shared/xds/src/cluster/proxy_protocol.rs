//! PROXY protocol, from clients and towards upstreams.

use std::sync::LazyLock;

use gateway_api::backend::connection::ProxyProtocolVersion;
use gateway_ir::listener::client_settings::ProxyProtocolSettings;
use gateway_ir::traffic::connection::ProxyProtocol;

use crate::message::encode::pack;
use crate::message::pb::core::{ProxyProtocolConfig, TransportSocket, proxy_protocol_config};
use crate::message::pb::extensions::filters::listener::proxy_protocol::v3::ProxyProtocol as ProxyProtocolFilter;
use crate::message::pb::extensions::transport_sockets::proxy_protocol::v3::ProxyProtocolUpstreamTransport;
use crate::message::pb::extensions::transport_sockets::raw_buffer::v3::RawBuffer;
use crate::message::pb::listener::{Listener, ListenerFilter, listener_filter};
use crate::message::values::packed_socket;
use crate::tls::upstream::placeholder_socket;

const LISTENER_FILTER: &str = "envoy.filters.listener.proxy_protocol";

static RAW: LazyLock<TransportSocket> =
    LazyLock::new(|| packed_socket("envoy.transport_sockets.raw_buffer", &RawBuffer {}));

/// Makes `listener` expect the PROXY header, before any other filter looks at the connection.
pub(crate) fn expect_proxy_protocol(listener: &mut Listener, settings: Option<&ProxyProtocolSettings>) {
    let Some(ProxyProtocolSettings { optional }) = settings else {
        return;
    };
    let config = ProxyProtocolFilter {
        allow_requests_without_proxy_protocol: *optional,
        ..ProxyProtocolFilter::default()
    };
    listener.listener_filters.insert(
        0,
        ListenerFilter {
            name: LISTENER_FILTER.to_owned(),
            config_type: Some(listener_filter::ConfigType::TypedConfig(pack(&config))),
            ..ListenerFilter::default()
        },
    );
}

/// `inner` with the PROXY header written first. Without an inner socket the connection stays plain, or gets the
/// placeholder where HTTP version negotiation demands TLS.
pub(super) fn with_proxy_header(
    source: &ProxyProtocol,
    inner: Option<TransportSocket>,
    negotiates_http: bool,
) -> TransportSocket {
    let ProxyProtocol { version } = source;
    let inner = match inner {
        Some(inner) => inner,
        None if negotiates_http => placeholder_socket(),
        None => RAW.clone(),
    };
    let transport = ProxyProtocolUpstreamTransport {
        config: version.map(header_config),
        transport_socket: Some(inner),
        ..ProxyProtocolUpstreamTransport::default()
    };
    packed_socket("envoy.transport_sockets.upstream_proxy_protocol", &transport)
}

fn header_config(version: ProxyProtocolVersion) -> ProxyProtocolConfig {
    let version = match version {
        ProxyProtocolVersion::V1 => proxy_protocol_config::Version::V1,
        ProxyProtocolVersion::V2 => proxy_protocol_config::Version::V2,
    };
    ProxyProtocolConfig {
        version: version.into(),
        ..ProxyProtocolConfig::default()
    }
}
