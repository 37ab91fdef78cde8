//! The settings that Envoy has once for all listeners of a port. Only the policies of the port's owner change them.

use gateway_api::client_traffic_policy::ClientTrafficPolicySpec;
use gateway_api::diagnostic::Diagnostic;
use gateway_api::duration::Duration;
use gateway_ir::listener::client_settings::ProxyProtocolSettings;
use gateway_ir::listener::socket::PortSocket;
use serde_json::Value;

use super::connection::{ConnectionSettings, connection_settings};
use super::tenant::{OVERRIDDEN, path};
use crate::policies::attachment::spec::remove_field;
use crate::policies::setting_fault::FaultCollector;

/// The fields of a policy that set the socket, or say where the policy applies.
const FIELDS: [&str; 9] = [
    "proxyProtocol",
    "enableProxyProtocol",
    "tcpKeepalive",
    "connection.bufferLimit",
    "connection.maxAcceptPerSocketEvent",
    "timeout.tcp.connectionInspectionTimeout",
    "targetRef",
    "targetRefs",
    "targetSelectors",
];

/// A tenant's setting that the socket doesn't get.
pub(super) struct IgnoredSetting {
    pub(super) diagnostic: Diagnostic,
    /// Whether requests could pass a check without it that they must not pass.
    pub(super) protects: bool,
}

/// What `spec` sets for the socket, whatever is wrong with its other fields.
pub(super) fn of_spec(spec: &ClientTrafficPolicySpec) -> PortSocket {
    // The faults of a policy are reported at its own listeners.
    let ConnectionSettings {
        keepalive,
        connection,
        proxy_protocol,
        timeout,
    } = connection_settings(spec, &mut FaultCollector::default());
    let socket = PortSocket::new(
        proxy_protocol.as_ref(),
        keepalive.as_ref(),
        connection.as_ref(),
        timeout.as_ref(),
    );
    PortSocket {
        inspection_timeout: socket.inspection_timeout.filter(|time| *time >= Duration::ZERO),
        fingerprints: spec
            .tls
            .as_ref()
            .map(|tls| tls.fingerprints.clone())
            .unwrap_or_default(),
        ..socket
    }
}

/// Whether the policy `spec` sets nothing but the socket and the `ignored` fields.
pub(super) fn has_no_other_settings(spec: &Value, ignored: &[&str]) -> bool {
    let mut manifest = serde_json::json!({ "spec": spec });
    for field in FIELDS {
        remove_field(&mut manifest, &path(field));
    }
    let mut fields = manifest.get("spec").and_then(Value::as_object).into_iter().flatten();
    fields.all(|(name, value)| {
        ignored.contains(&name.as_str()) || (matches!(name.as_str(), "connection" | "timeout") && is_empty(value))
    })
}

fn is_empty(value: &Value) -> bool {
    value.as_object().is_some_and(|fields| fields.values().all(is_empty))
}

/// Puts `socket` in the place of what `settings` have for it.
pub(super) fn replace_in(settings: &mut ConnectionSettings, socket: &PortSocket) {
    let PortSocket {
        proxy_protocol,
        keepalive,
        buffer_limit,
        max_accept,
        inspection_timeout,
        fingerprints: _,
    } = socket.clone();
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

/// The settings of `own`, from the policy `spec`, that the `port` of the listener `owner` doesn't have.
pub(super) fn ignored_settings(own: &PortSocket, spec: &Value, port: &PortSocket, owner: &str) -> Vec<IgnoredSetting> {
    let mut ignored = Vec::new();
    let mut ignore = |field: &str, protects: bool| {
        let effect = if protects { "can't be enforced" } else { "is ignored" };
        let message = format!(
            "{field} {effect}, because it would also apply to listener {}, which owns the port; remove it, or move \
                 the listener to its own port",
            owner
        );
        let diagnostic = Diagnostic::new(path(field), OVERRIDDEN, message);
        ignored.push(IgnoredSetting { diagnostic, protects });
    };

    if own.proxy_protocol.is_some() && own.proxy_protocol != port.proxy_protocol {
        // Without the required header, each client would have the address of its load balancer.
        let is_required = ProxyProtocolSettings::is_required(own.proxy_protocol.as_ref());
        ignore("proxyProtocol", is_required);
    }
    if own.keepalive.is_some() && own.keepalive != port.keepalive {
        ignore("tcpKeepalive", false);
    }
    if own.buffer_limit.is_some() && own.buffer_limit != port.buffer_limit {
        ignore("connection.bufferLimit", false);
    }
    // An API server fills in the default, 1.
    if own.max_accept != Some(1) && own.max_accept.is_some() && own.max_accept != port.max_accept {
        ignore("connection.maxAcceptPerSocketEvent", false);
    }
    if own.inspection_timeout.is_some() && own.inspection_timeout != port.inspection_timeout {
        ignore("timeout.tcp.connectionInspectionTimeout", false);
    }
    if own.fingerprints.iter().any(|kind| !port.fingerprints.contains(kind)) {
        // Authorization can only see a fingerprint in an early header.
        let early_headers = spec.pointer("/headers/earlyRequestHeaders");
        let is_in_header = early_headers.is_some_and(|headers| headers.to_string().contains("%TLS_JA"));
        ignore("tls.fingerprints", is_in_header);
    }
    ignored
}
