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
    let mode = source.traffic.http3?;
    let has_obstacle = source.settings.iter().any(|setting| setting.http3_obstacle().is_some());
    if source.settings.is_empty() || has_obstacle {
        return None;
    }
    Some(mode)
}

/// The TLS socket `tls` as a QUIC socket, which Envoy also uses for TLS over TCP. Envoy sets the ALPN of each.
pub(super) fn quic_socket(tls: &TransportSocket) -> TransportSocket {
    let config = QuicUpstreamTransport {
        upstream_tls_context: context_without_alpn(tls),
    };
    packed_socket("envoy.transport_sockets.quic", &config)
}

/// The TLS context inside the socket `tls`, without its ALPN protocols.
fn context_without_alpn(tls: &TransportSocket) -> Option<UpstreamTlsContext> {
    let ConfigType::TypedConfig(packed) = tls.config_type.as_ref()?;
    let mut context = UpstreamTlsContext::decode(&*packed.value).ok()?;
    if let Some(common) = &mut context.common_tls_context {
        common.alpn_protocols.clear();
    }
    Some(context)
}
