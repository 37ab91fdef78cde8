//! HTTP/3 towards upstreams.

use gateway_api::backend::http3::BackendHttp3Mode;
use prost::Message as _;

use super::source::ClusterSource;
use crate::message::pb::core::TransportSocket;
use crate::message::pb::core::transport_socket::ConfigType;
use crate::message::pb::extensions::transport_sockets::quic::v3::QuicUpstreamTransport;
use crate::message::pb::tls::UpstreamTlsContext;
use crate::message::values::packed_socket;

/// The cluster's HTTP/3 mode; `None` unless all its backends can use HTTP/3.
pub(super) fn mode(source: &ClusterSource<'_>) -> Option<BackendHttp3Mode> {
    let is_usable = || !source.settings.is_empty() && source.settings.iter().all(|it| it.http3_obstacle().is_none());
    source.traffic.http3.filter(|_| is_usable())
}

/// The TLS socket `tls` as a QUIC socket, which Envoy also uses for TLS over TCP. Envoy sets the ALPN of each.
pub(super) fn quic_socket(tls: &TransportSocket) -> TransportSocket {
    let packed = tls
        .config_type
        .as_ref()
        .map(|ConfigType::TypedConfig(config)| &*config.value);
    let mut context = packed.and_then(|packed| UpstreamTlsContext::decode(packed).ok());
    if let Some(common) = context.as_mut().and_then(|context| context.common_tls_context.as_mut()) {
        common.alpn_protocols.clear();
    }
    packed_socket(
        "envoy.transport_sockets.quic",
        &QuicUpstreamTransport {
            upstream_tls_context: context,
        },
    )
}
