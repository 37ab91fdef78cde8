//! Protocol-independent settings for client connections: keepalive, limits, buffers, timeouts, PROXY protocol.

use gateway_api::client_traffic_policy::ClientTrafficPolicySpec;
use gateway_api::client_traffic_policy::connection::{
    ClientConnection as ConnectionSpec, ClientTimeout as TimeoutSpec, ConnectionLimit as LimitSpec,
    HttpClientTimeout as HttpTimeoutSpec, TcpClientTimeout as TcpTimeoutSpec,
};
use gateway_ir::listener::client_connection::{
    ClientConnection, ClientTimeout, ConnectionLimit, HttpClientTimeout, TcpClientTimeout, TcpKeepalive,
};
use gateway_ir::listener::client_settings::ProxyProtocolSettings;

use crate::listeners::ir_listener::IrListener;
use crate::policies::cluster_settings::keepalive;
use crate::policies::setting_fault::FaultCollector;
use crate::policies::setting_fault::FaultEffect::LeaveOut;

/// What HTTP and TCP listeners have in common.
#[derive(Clone, Debug, Default)]
pub(super) struct ConnectionSettings {
    pub(super) keepalive: Option<TcpKeepalive>,
    pub(super) connection: Option<ClientConnection>,
    pub(super) proxy_protocol: Option<ProxyProtocolSettings>,
    pub(super) timeout: Option<ClientTimeout>,
}

impl ConnectionSettings {
    /// Applies the settings to a listener.
    pub(super) fn apply_to(self, listener: &mut IrListener) {
        match listener {
            IrListener::Http(listener) => {
                listener.tcp_keepalive = self.keepalive;
                listener.connection = self.connection;
                listener.proxy_protocol = self.proxy_protocol;
                listener.timeout = self.timeout;
            }
            IrListener::Tcp(listener) => {
                listener.tcp_keepalive = self.keepalive;
                listener.connection = self.connection;
                listener.proxy_protocol = self.proxy_protocol;
                listener.timeout = self.timeout;
            }
            IrListener::Udp(_) => {}
        }
    }
}

/// Translates the settings common to HTTP and TCP listeners.
pub(super) fn connection_settings(spec: &ClientTrafficPolicySpec, faults: &mut FaultCollector) -> ConnectionSettings {
    ConnectionSettings {
        keepalive: spec.tcp_keepalive.as_ref().map(keepalive),
        connection: spec.connection.as_ref().map(|spec| connection(spec, faults)),
        proxy_protocol: proxy_protocol(spec),
        timeout: spec.timeout.as_ref().map(timeout),
    }
}

pub(super) fn proxy_protocol(spec: &ClientTrafficPolicySpec) -> Option<ProxyProtocolSettings> {
    match &spec.proxy_protocol {
        Some(settings) => Some(ProxyProtocolSettings {
            optional: settings.optional == Some(true),
        }),
        None if spec.enable_proxy_protocol == Some(true) => Some(ProxyProtocolSettings::default()),
        None => None,
    }
}

/// `socketBufferLimit` has no effect in Envoy Gateway either.
fn connection(spec: &ConnectionSpec, faults: &mut FaultCollector) -> ClientConnection {
    let ConnectionSpec {
        connection_limit,
        buffer_limit,
        socket_buffer_limit: _,
        max_accept_per_socket_event,
    } = spec;
    ClientConnection {
        limit: connection_limit.as_ref().map(|spec| limit(spec, faults)),
        buffer_limit: faults.check_byte_limit(&["connection", "bufferLimit"], buffer_limit.as_ref()),
        max_accept_per_socket_event: *max_accept_per_socket_event,
    }
}

fn limit(spec: &LimitSpec, faults: &mut FaultCollector) -> ConnectionLimit {
    const JITTER: [&str; 3] = ["connection", "connectionLimit", "maxConnectionDurationJitter"];
    let LimitSpec {
        value,
        close_delay,
        max_connection_duration,
        max_connection_duration_jitter,
        max_requests_per_connection,
        max_stream_duration,
    } = spec;
    faults.check_range(LeaveOut, &JITTER, *max_connection_duration_jitter, 0..=100);
    if max_connection_duration_jitter.is_some() && max_connection_duration.is_none() {
        faults.leave_out(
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
    ClientTimeout {
        tcp: tcp.as_ref().map(tcp_timeout),
        http: http.as_ref().map(http_timeout),
    }
}

fn tcp_timeout(spec: &TcpTimeoutSpec) -> TcpClientTimeout {
    let TcpTimeoutSpec {
        idle_timeout,
        tls_handshake_timeout,
        connection_inspection_timeout,
    } = spec;
    TcpClientTimeout {
        idle_timeout: *idle_timeout,
        tls_handshake_timeout: *tls_handshake_timeout,
        connection_inspection_timeout: *connection_inspection_timeout,
    }
}

fn http_timeout(spec: &HttpTimeoutSpec) -> HttpClientTimeout {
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
}
