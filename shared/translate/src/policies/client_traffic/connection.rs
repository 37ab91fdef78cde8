//! Protocol-independent settings for client connections: keepalive, limits, buffers, timeouts, PROXY protocol.

use gateway_api::client_traffic_policy::ClientTrafficPolicySpec;
use gateway_api::client_traffic_policy::connection::{
    ClientConnection as ConnectionSpec, ClientTimeout as TimeoutSpec, ConnectionLimit as LimitSpec,
    HttpClientTimeout as HttpTimeoutSpec, TcpClientTimeout as TcpTimeoutSpec,
};
use gateway_api::diagnostic::{Diagnostic, FieldPath};
use gateway_ir::listener::client_connection::{
    ClientConnection, ClientTimeout, ConnectionLimit, HttpClientTimeout, TcpClientTimeout, TcpKeepalive,
};
use gateway_ir::listener::client_settings::ProxyProtocolSettings;

use crate::listeners::ir_listener::IrListener;
use crate::policies::attachment::spec::INVALID;
use crate::policies::cluster_settings::{FaultCollector, bytes, keepalive};

/// What HTTP and TCP listeners have in common.
#[derive(Debug, Default)]
pub(super) struct ConnectionSettings {
    pub(super) keepalive: Option<TcpKeepalive>,
    pub(super) connection: Option<ClientConnection>,
    pub(super) proxy_protocol: Option<ProxyProtocolSettings>,
    pub(super) timeout: Option<ClientTimeout>,
}

impl ConnectionSettings {
    /// Applies the settings to a listener.
    pub(super) fn apply_to(self, listener: &mut IrListener) {
        let (keepalive, connection, proxy_protocol, timeout) = match listener {
            IrListener::Http(it) => (
                &mut it.tcp_keepalive,
                &mut it.connection,
                &mut it.proxy_protocol,
                &mut it.timeout,
            ),
            IrListener::Tcp(it) => (
                &mut it.tcp_keepalive,
                &mut it.connection,
                &mut it.proxy_protocol,
                &mut it.timeout,
            ),
            IrListener::Udp(_) => return,
        };
        (*keepalive, *connection) = (self.keepalive, self.connection);
        (*proxy_protocol, *timeout) = (self.proxy_protocol, self.timeout);
    }
}

/// Translates the settings common to HTTP and TCP listeners.
pub(super) fn connection_settings(spec: &ClientTrafficPolicySpec, faults: &mut Vec<Diagnostic>) -> ConnectionSettings {
    let proxy_protocol = match &spec.proxy_protocol {
        Some(settings) => Some(ProxyProtocolSettings {
            optional: settings.optional == Some(true),
        }),
        None => (spec.enable_proxy_protocol == Some(true)).then(ProxyProtocolSettings::default),
    };
    ConnectionSettings {
        keepalive: spec.tcp_keepalive.as_ref().map(keepalive),
        connection: spec.connection.as_ref().map(|it| connection(it, faults)),
        proxy_protocol,
        timeout: spec.timeout.as_ref().map(timeout),
    }
}

/// `socketBufferLimit` has no effect in Envoy Gateway either.
fn connection(spec: &ConnectionSpec, faults: &mut Vec<Diagnostic>) -> ClientConnection {
    let ConnectionSpec {
        connection_limit,
        buffer_limit,
        socket_buffer_limit: _,
        max_accept_per_socket_event,
    } = spec;
    let limit = connection_limit
        .as_ref()
        .map(|spec| limit(spec, &mut FaultCollector(faults)));
    let refuse = |message| {
        let path = FieldPath::field("bufferLimit").within("connection").within("spec");
        faults.push(Diagnostic::new(path, INVALID, message));
    };
    ClientConnection {
        limit,
        buffer_limit: buffer_limit
            .as_ref()
            .and_then(|limit| bytes(limit).map_err(refuse).ok()),
        max_accept_per_socket_event: *max_accept_per_socket_event,
    }
}

fn limit(spec: &LimitSpec, faults: &mut FaultCollector<'_>) -> ConnectionLimit {
    const JITTER: [&str; 4] = ["spec", "connection", "connectionLimit", "maxConnectionDurationJitter"];
    let LimitSpec {
        value,
        close_delay,
        max_connection_duration,
        max_connection_duration_jitter,
        max_requests_per_connection,
        max_stream_duration,
    } = spec;
    faults.check_range(&JITTER, *max_connection_duration_jitter, 0..=100);
    if max_connection_duration_jitter.is_some() && max_connection_duration.is_none() {
        faults.reject(
            &JITTER,
            "needs maxConnectionDuration: set that too, or remove the jitter",
        );
    }
    ConnectionLimit {
        value: value.and_then(|value| u64::try_from(value).ok()),
        close_delay: *close_delay,
        max_connection_duration: *max_connection_duration,
        max_connection_duration_jitter: *max_connection_duration_jitter,
        max_requests_per_connection: *max_requests_per_connection,
        max_stream_duration: *max_stream_duration,
    }
}

fn timeout(spec: &TimeoutSpec) -> ClientTimeout {
    let TimeoutSpec { tcp, http } = spec;
    let tcp = tcp.as_ref().map(
        |TcpTimeoutSpec {
             idle_timeout,
             tls_handshake_timeout,
             connection_inspection_timeout,
         }| {
            TcpClientTimeout {
                idle_timeout: *idle_timeout,
                tls_handshake_timeout: *tls_handshake_timeout,
                connection_inspection_timeout: *connection_inspection_timeout,
            }
        },
    );
    let http = http.as_ref().map(|spec| {
        let HttpTimeoutSpec {
            request_received_timeout,
            request_headers_received_timeout,
            idle_timeout,
            stream_idle_timeout,
        } = spec;
        HttpClientTimeout {
            request_received_timeout: *request_received_timeout,
            request_headers_received_timeout: *request_headers_received_timeout,
            idle_timeout: *idle_timeout,
            stream_idle_timeout: *stream_idle_timeout,
        }
    });
    ClientTimeout { tcp, http }
}
