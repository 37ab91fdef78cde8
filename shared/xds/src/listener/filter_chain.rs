//! Filter chains: their network filters, and the chain of an HTTP listener.

use gateway_ir::listener::client_connection::ClientConnection;
use gateway_ir::listener::http::HttpListener;
use prost::{Message, Name};

use super::add_chain_for_names;
use super::hcm::{connection_manager, stat_prefix};
use super::source::HcmSource;
use crate::message::encode::pack;
use crate::message::pb::extensions::filters::network::connection_limit::v3::ConnectionLimit as EnvoyConnectionLimit;
use crate::message::pb::listener::{Filter, FilterChain, Listener, filter};
use crate::message::pb::wkt::UInt64Value;
use crate::message::values::duration;
use crate::options::XdsBuildOptions;
use crate::problem::BuildError;
use crate::tls::downstream::{alpn, downstream_socket, quic_socket};

/// The name of the connection manager's filter.
const CONNECTION_MANAGER: &str = "envoy.filters.network.http_connection_manager";

/// The filter chain of an HTTP listener, without its match.
pub(super) fn http_chain(source: &HcmSource<'_>, quic: bool) -> Result<FilterChain, BuildError> {
    let http = source.listener;
    let manager = connection_manager(source, quic)?;
    let mut filters = Vec::with_capacity(2);
    if let Some(limit) = connection_limit(&stat_prefix(http, source.options), http.connection.as_ref()) {
        filters.push(limit);
    }
    filters.push(network_filter(CONNECTION_MANAGER, &manager));

    let handshake_timeout = http
        .timeout
        .as_ref()
        .and_then(|timeout| timeout.tcp.as_ref()?.tls_handshake_timeout);
    let mut chain = FilterChain {
        name: route_config_name(http, source.options),
        filters,
        transport_socket_connect_timeout: handshake_timeout.map(duration),
        ..FilterChain::default()
    };

    if let Some(tls) = &http.tls {
        let socket = if quic {
            quic_socket(tls)
        } else {
            downstream_socket(tls, alpn(tls))
        };
        chain.transport_socket = Some(socket);
    }
    Ok(chain)
}

/// Adds the `chain` of `http`. A TLS listener gets its own chain; plaintext listeners on one port share the default
/// chain, since their connections can't be distinguished.
pub(super) fn add_http_chain(listener: &mut Listener, http: &HttpListener, chain: FilterChain) {
    match &http.tls {
        Some(tls) => add_chain_for_names(listener, chain, &http.hostnames, &tls.fingerprints),
        None => listener.default_filter_chain = Some(chain),
    }
}

/// Route configurations are named like their filter chain: with TLS each listener has its own, without they share one.
pub(crate) fn route_config_name(listener: &HttpListener, options: &XdsBuildOptions) -> String {
    if options.name_scheme_v2 && listener.tls.is_none() {
        format!("http-{}", listener.core.external_port)
    } else {
        listener.core.name.clone()
    }
}

/// A network filter.
pub(super) fn network_filter<M: Message + Name>(name: &str, config: &M) -> Filter {
    Filter {
        name: name.to_owned(),
        config_type: Some(filter::ConfigType::TypedConfig(pack(config))),
    }
}

/// The connection limit filter of a chain, if a limit is set.
pub(super) fn connection_limit(stat_prefix: &str, connection: Option<&ClientConnection>) -> Option<Filter> {
    let limit = connection?.limit.as_ref()?;
    let value = limit.value?;
    Some(network_filter(
        "envoy.filters.network.connection_limit",
        &EnvoyConnectionLimit {
            stat_prefix: stat_prefix.to_owned(),
            max_connections: Some(UInt64Value { value }),
            delay: limit.close_delay.map(duration),
            ..EnvoyConnectionLimit::default()
        },
    ))
}
