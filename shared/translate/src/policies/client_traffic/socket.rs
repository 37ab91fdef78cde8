//! The settings that Envoy has once for all listeners of a port. Each port has one owner: the Gateway, or else its oldest
//! ListenerSet. The policy of another tenant changes none of them.

use gateway_api::backend::tls::TlsFingerprintType;
use gateway_api::client_traffic_policy::ClientTrafficPolicySpec;
use gateway_api::diagnostic::Diagnostic;
use gateway_api::duration::Duration;
use gateway_ir::listener::client_connection::TcpKeepalive;
use gateway_ir::listener::client_settings::ProxyProtocolSettings;
use serde_json::Value;

use super::connection::{ConnectionSettings, connection_settings};
use super::tenant::{OVERRIDDEN, path};
use crate::policies::setting_fault::FaultCollector;

/// What one policy sets for the socket.
#[derive(Debug, Default)]
pub(super) struct SocketSettings {
    proxy_protocol: Option<ProxyProtocolSettings>,
    keepalive: Option<TcpKeepalive>,
    buffer_limit: Option<u32>,
    max_accept: Option<u32>,
    inspection_timeout: Option<Duration>,
    /// The TLS inspector computes them, before a filter chain is chosen.
    pub(super) fingerprints: Vec<TlsFingerprintType>,
}

/// The listener that owns a port.
pub(super) struct PortOwner<'n> {
    /// Its IR name.
    pub(super) listener: &'n str,
    pub(super) socket: SocketSettings,
}

/// A tenant's setting that the socket doesn't get.
pub(super) struct IgnoredSetting {
    pub(super) diagnostic: Diagnostic,
    /// Whether requests could pass a check without it that they must not pass.
    pub(super) protects: bool,
}

impl SocketSettings {
    pub(super) fn of(spec: &ClientTrafficPolicySpec) -> Self {
        // The faults of a policy are reported at its own listeners.
        let ConnectionSettings {
            keepalive,
            connection,
            proxy_protocol,
            timeout,
        } = connection_settings(spec, &mut FaultCollector::default());
        Self {
            proxy_protocol,
            keepalive,
            buffer_limit: connection.as_ref().and_then(|connection| connection.buffer_limit),
            max_accept: connection.and_then(|connection| connection.max_accept_per_socket_event),
            inspection_timeout: timeout.and_then(|timeout| timeout.tcp?.connection_inspection_timeout),
            fingerprints: spec
                .tls
                .as_ref()
                .map(|tls| tls.fingerprints.clone())
                .unwrap_or_default(),
        }
    }

    /// Puts these settings in the place of those that `settings` has for the socket.
    pub(super) fn replace_in(self, settings: &mut ConnectionSettings) {
        let Self {
            proxy_protocol,
            keepalive,
            buffer_limit,
            max_accept,
            inspection_timeout,
            fingerprints: _,
        } = self;
        settings.proxy_protocol = proxy_protocol;
        settings.keepalive = keepalive;
        if settings.connection.is_some() || buffer_limit.is_some() || max_accept.is_some() {
            let connection = settings.connection.get_or_insert_default();
            connection.buffer_limit = buffer_limit;
            connection.max_accept_per_socket_event = max_accept;
        }
        if inspection_timeout.is_some() || settings.timeout.as_ref().is_some_and(|timeout| timeout.tcp.is_some()) {
            let tcp = settings.timeout.get_or_insert_default().tcp.get_or_insert_default();
            tcp.connection_inspection_timeout = inspection_timeout;
        }
    }

    /// Those of these settings that neither `owner` nor the `inherited` policy has. They are from the policy `spec`.
    pub(super) fn ignored_beside(&self, owner: &PortOwner<'_>, inherited: &Self, spec: &Value) -> Vec<IgnoredSetting> {
        let others = [&owner.socket, inherited];
        let lack = |has_it: &dyn Fn(&Self) -> bool| !has_it(&Self::default()) && !others.into_iter().any(has_it);
        let mut ignored = Vec::new();
        let mut ignore = |field: &str, protects: bool| {
            let effect = if protects { "can't be enforced" } else { "is ignored" };
            let message = format!(
                "{field} {effect}, because it would also apply to listener {}, which owns the port; remove it, or move \
                 the listener to its own port",
                owner.listener
            );
            let diagnostic = Diagnostic::new(path(field), OVERRIDDEN, message);
            ignored.push(IgnoredSetting { diagnostic, protects });
        };

        if lack(&|other| other.proxy_protocol == self.proxy_protocol) {
            // Without the required header, each client would have the address of its load balancer.
            let is_required = self.proxy_protocol.as_ref().is_some_and(|settings| !settings.optional);
            ignore("proxyProtocol", is_required);
        }
        if lack(&|other| other.keepalive == self.keepalive) {
            ignore("tcpKeepalive", false);
        }
        if lack(&|other| other.buffer_limit == self.buffer_limit) {
            ignore("connection.bufferLimit", false);
        }
        // An API server fills in the default, 1.
        if self.max_accept != Some(1) && lack(&|other| other.max_accept == self.max_accept) {
            ignore("connection.maxAcceptPerSocketEvent", false);
        }
        if lack(&|other| other.inspection_timeout == self.inspection_timeout) {
            ignore("timeout.tcp.connectionInspectionTimeout", false);
        }
        if lack(&|other| self.fingerprints.iter().all(|kind| other.fingerprints.contains(kind))) {
            // Authorization can only see a fingerprint in an early header.
            let early_headers = spec.pointer("/headers/earlyRequestHeaders");
            let is_in_header = early_headers.is_some_and(|headers| headers.to_string().contains("%TLS_JA"));
            ignore("tls.fingerprints", is_in_header);
        }
        ignored
    }
}
