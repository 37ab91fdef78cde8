//! Envoy listeners. IR listeners on the same port share one.

pub(super) mod client_ip;
pub(super) mod filter_chain;
pub(super) mod hcm;
pub(super) mod header_mutation;
pub(super) mod late_headers;
pub(super) mod ready;
pub(super) mod sockets;
pub(super) mod source;
pub(super) mod tcp;
pub(super) mod udp;

use gateway_api::backend::tls::TlsFingerprintType;
use gateway_api::envoy_proxy::IpFamily;
use gateway_ir::listener::CoreListenerDetails;
use gateway_ir::listener::client_connection::{ClientConnection, ClientTimeout, TcpKeepalive};
use gateway_ir::telemetry::access_log::AccessLog;
use prost::Message as _;

use super::message::address::socket;
use super::message::encode::pack;
use super::message::pb::core::socket_address::Protocol;
use super::message::pb::core::{Address, SocketOption, UdpSocketConfig, socket_option};
use super::message::pb::extensions::filters::listener::tls_inspector::v3::TlsInspector;
use super::message::pb::listener::{
    FilterChain, FilterChainMatch, Listener, ListenerFilter, QuicProtocolOptions, UdpListenerConfig, listener,
    listener_filter,
};
use super::message::values::{boolean, duration, uint32};
use super::options::XdsBuildOptions;
use super::problem::BuildError;
use super::telemetry::access_log::{self, access_logs};

const BUFFER_LIMIT: u32 = 32 * 1024;
const ACCEPT_PER_EVENT: u32 = 1;
const TLS_INSPECTOR: &str = "envoy.filters.listener.tls_inspector";

/// A TCP listener without filters.
pub(super) fn tcp_listener(
    core: &CoreListenerDetails,
    keepalive: Option<&TcpKeepalive>,
    connection: Option<&ClientConnection>,
    timeout: Option<&ClientTimeout>,
    access_log: Option<&AccessLog>,
    options: &XdsBuildOptions,
) -> Result<Listener, BuildError> {
    let accept = match connection.and_then(|connection| connection.max_accept_per_socket_event) {
        // No limit.
        Some(0) => None,
        limit => Some(uint32(limit.unwrap_or(ACCEPT_PER_EVENT))),
    };
    Ok(Listener {
        name: listener_name(core, Protocol::Tcp, options),
        access_log: access_logs(access_log, access_log::AccessLogSite::Listener)?,
        socket_options: keepalive.map(keepalive_options).unwrap_or_default(),
        per_connection_buffer_limit_bytes: Some(uint32(
            connection
                .and_then(|connection| connection.buffer_limit)
                .unwrap_or(BUFFER_LIMIT),
        )),
        max_connections_to_accept_per_socket_event: accept,
        address: Some(listener_address(core, Protocol::Tcp)?),
        listener_filters_timeout: timeout
            .and_then(|timeout| timeout.tcp.as_ref()?.connection_inspection_timeout)
            .map(duration),
        ..Listener::default()
    })
}

/// A UDP listener for HTTP/3, on the same port as the TCP one.
pub(super) fn quic_listener(
    core: &CoreListenerDetails,
    access_log: Option<&AccessLog>,
    options: &XdsBuildOptions,
) -> Result<Listener, BuildError> {
    let name = if options.name_scheme_v2 {
        listener_name(core, Protocol::Udp, options)
    } else {
        format!("{}-quic", core.name)
    };
    Ok(Listener {
        name,
        access_log: access_logs(access_log, access_log::AccessLogSite::Listener)?,
        address: Some(listener_address(core, Protocol::Udp)?),
        udp_listener_config: Some(UdpListenerConfig {
            downstream_socket_config: Some(UdpSocketConfig::default()),
            quic_options: Some(QuicProtocolOptions::default()),
            ..UdpListenerConfig::default()
        }),
        // Failing health checks while a pod shuts down must not drain it at once.
        drain_type: listener::DrainType::ModifyOnly.into(),
        ..Listener::default()
    })
}

/// The Envoy listener's name: by port with `XDSNameSchemeV2`, otherwise that of the first IR listener, so that it
/// drains when that listener is removed.
pub(super) fn listener_name(core: &CoreListenerDetails, protocol: Protocol, options: &XdsBuildOptions) -> String {
    if !options.name_scheme_v2 {
        return core.name.clone();
    }
    let protocol = if protocol == Protocol::Udp { "udp" } else { "tcp" };
    format!("{protocol}-{}", core.external_port)
}

pub(super) fn listener_address(core: &CoreListenerDetails, protocol: Protocol) -> Result<Address, BuildError> {
    socket(
        protocol,
        &core.address,
        core.port,
        core.ip_family == Some(IpFamily::DualStack),
    )
}

/// The port a listener is on, for names.
pub(super) fn port_of(listener: &Listener) -> u32 {
    use super::message::pb::core::address;
    use super::message::pb::core::socket_address::PortSpecifier;
    let Some(address::Address::SocketAddress(socket)) =
        listener.address.as_ref().and_then(|address| address.address.as_ref())
    else {
        return 0;
    };
    match &socket.port_specifier {
        Some(PortSpecifier::PortValue(port)) => *port,
        _ => 0,
    }
}

/// Adds `chain`, matching these SNI names; it matches all connections if the first name is `*`.
pub(super) fn add_chain_for_names(
    listener: &mut Listener,
    mut chain: FilterChain,
    names: &[String],
    fingerprints: &[TlsFingerprintType],
) {
    let named = names.first().is_some_and(|name| name != "*");
    if named {
        chain.filter_chain_match = Some(FilterChainMatch {
            server_names: names.to_vec(),
            ..FilterChainMatch::default()
        });
    }
    // QUIC gets the SNI without the TLS inspector, and Envoy rejects a QUIC listener that has it.
    let quic = listener.udp_listener_config.is_some();
    if !quic && (named || !fingerprints.is_empty()) {
        inspect_tls(listener, fingerprints);
    }
    listener.filter_chains.push(chain);
}

/// Adds the TLS inspector to `listener`, or adds `fingerprints` to the one it has.
pub(super) fn inspect_tls(listener: &mut Listener, fingerprints: &[TlsFingerprintType]) {
    let filters = &mut listener.listener_filters;
    let before = filters
        .iter()
        .position(|filter| filter.name == TLS_INSPECTOR)
        .map(|index| filters.remove(index));
    let mut config = match before.and_then(|filter| filter.config_type) {
        Some(listener_filter::ConfigType::TypedConfig(config)) => {
            TlsInspector::decode(&*config.value).unwrap_or_default()
        }
        _ => TlsInspector::default(),
    };
    let wants = |kind| fingerprints.contains(&kind).then(|| boolean(true));
    config.enable_ja3_fingerprinting = config
        .enable_ja3_fingerprinting
        .or_else(|| wants(TlsFingerprintType::Ja3));
    config.enable_ja4_fingerprinting = config
        .enable_ja4_fingerprinting
        .or_else(|| wants(TlsFingerprintType::Ja4));
    filters.push(ListenerFilter {
        name: TLS_INSPECTOR.to_owned(),
        config_type: Some(listener_filter::ConfigType::TypedConfig(pack(&config))),
        ..ListenerFilter::default()
    });
}

/// Keepalive socket options, with Linux's constants regardless of the system the agent runs on.
fn keepalive_options(source: &TcpKeepalive) -> Vec<SocketOption> {
    const SOL_SOCKET: i64 = 1;
    const SO_KEEPALIVE: i64 = 9;
    const IPPROTO_TCP: i64 = 6;
    let option = |description: &str, level, name, value, state: socket_option::SocketState| SocketOption {
        description: description.to_owned(),
        level,
        name,
        value: Some(socket_option::Value::IntValue(value)),
        state: state.into(),
        ..SocketOption::default()
    };
    let TcpKeepalive {
        probes,
        idle_time,
        interval,
    } = source;
    let prebind = socket_option::SocketState::StatePrebind;
    let values = [
        ("socket option for keep alive probes", 6, probes),
        ("socket option for keep alive idle time", 4, idle_time),
        ("socket option for keep alive interval", 5, interval),
    ];
    std::iter::once(option(
        "socket option to enable tcp keep alive",
        SOL_SOCKET,
        SO_KEEPALIVE,
        1,
        prebind,
    ))
    .chain(values.into_iter().filter_map(|(description, name, value)| {
        value.map(|value| option(description, IPPROTO_TCP, name, value.into(), prebind))
    }))
    .collect()
}
