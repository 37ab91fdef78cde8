//! The settings of a finished listener that decide which requests reach its routes, and in what form.
//!
//! They are part of the hash in a route configuration's name, so that a connection with old settings never gets new
//! routes. Defaults add nothing to it, and nor does what differs between TCP and QUIC, which share their routes.

use std::sync::LazyLock;

use prost::Message as _;

use super::hcm::default_manager;
use crate::message::encode::encode;
use crate::message::pb::core::transport_socket::ConfigType;
use crate::message::pb::extensions::transport_sockets::quic::v3::QuicDownstreamTransport;
use crate::message::pb::hcm::HttpConnectionManager;
use crate::message::pb::listener::{FilterChain, Listener};
use crate::message::pb::tls::{CommonTlsContext, DownstreamTlsContext};
use crate::message::values::boolean;
use crate::tls::downstream::requires_client_certificate;

static DEFAULT_SETTINGS: LazyLock<Vec<u8>> = LazyLock::new(|| request_settings(default_manager().unwrap_or_default()));

/// The listener filters, such as that for the PROXY protocol.
pub(crate) fn of_listener(listener: &Listener) -> Vec<u8> {
    let filters = listener.listener_filters.iter();
    let deciding = filters.filter(|filter| filter.name != "envoy.filters.listener.tls_inspector");
    deciding.flat_map(encode).collect()
}

/// The network filters before the connection manager, the TLS parameters, and the validation of client certificates.
pub(crate) fn of_chain(chain: &FilterChain) -> Vec<u8> {
    let mut settings: Vec<u8> = chain.filters.iter().rev().skip(1).flat_map(encode).collect();
    let mut tls = tls_context(chain).unwrap_or_default();
    if requires_client_certificate(&tls) {
        // Only QUIC needs this field where names or hashes imply it.
        tls.require_client_certificate = Some(boolean(true));
    }
    let common = tls.common_tls_context.unwrap_or_default();
    settings.extend(tls.require_client_certificate.iter().flat_map(encode));
    settings.extend(encode(&CommonTlsContext {
        tls_params: common.tls_params,
        validation_context_type: common.validation_context_type,
        ..CommonTlsContext::default()
    }));
    settings
}

/// How `manager` treats requests apart from its HTTP filters, unless that is the default.
pub(crate) fn of_manager(manager: &HttpConnectionManager) -> Vec<u8> {
    let settings = request_settings(manager.clone());
    if settings == *DEFAULT_SETTINGS {
        Vec::new()
    } else {
        settings
    }
}

fn request_settings(manager: HttpConnectionManager) -> Vec<u8> {
    encode(&HttpConnectionManager {
        stat_prefix: String::new(),
        route_specifier: None,
        http_filters: Vec::new(),
        access_log: Vec::new(),
        tracing: None,
        codec_type: 0,
        http3_protocol_options: None,
        ..manager
    })
}

/// The TLS settings of `chain`; `None` if it has none, or another kind of transport socket.
fn tls_context(chain: &FilterChain) -> Option<DownstreamTlsContext> {
    let ConfigType::TypedConfig(config) = chain.transport_socket.as_ref()?.config_type.as_ref()?;
    match config.type_url.rsplit('.').next()? {
        "DownstreamTlsContext" => DownstreamTlsContext::decode(&*config.value).ok(),
        "QuicDownstreamTransport" => {
            QuicDownstreamTransport::decode(&*config.value)
                .ok()?
                .downstream_tls_context
        }
        _ => None,
    }
}
