//! Finds the clients of a plain TCP listener that wait without a PROXY protocol header.

use gateway_evidence::cause::Cause;
use gateway_ir::listener::client_settings::ProxyProtocolSettings;
use gateway_ir::xds::Xds;
use gateway_xds::request_log::ConnectionLine;

/// A TCP health check, which sends nothing either, has closed its connection by then.
const HEALTH_CHECK_MILLISECONDS: u64 = 900;

/// Why `connection` didn't get past its listener in `xds`; `None` if it did.
///
/// Envoy counts a missing header only once it has enough bytes to tell. A client that sends a short command, or waits
/// for a greeting, is logged as one that sent nothing.
pub(super) fn cause_at_listener(connection: &ConnectionLine<'_>, xds: Option<&Xds>) -> Option<Cause> {
    let cause = Cause::at_listener(connection);
    let waited_for_a_chain = cause == Some(Cause::Silent)
        && connection.chain.is_empty()
        && connection.milliseconds >= HEALTH_CHECK_MILLISECONDS;
    if waited_for_a_chain && xds.is_some_and(|xds| awaits_only_proxy_header(xds, connection.port)) {
        return Some(Cause::NoProxyHeader);
    }
    cause
}

/// Whether the header is all that Envoy needs on `port` to choose a filter chain. With TLS, it also needs the client's hello.
fn awaits_only_proxy_header(xds: &Xds, port: u16) -> bool {
    if xds.http.iter().any(|listener| listener.core.port == u32::from(port)) {
        return false;
    }
    let mut requires_header = false;
    for listener in xds.tcp.iter().filter(|listener| listener.core.port == u32::from(port)) {
        if listener.tls.is_some() || listener.routes.iter().any(|route| route.tls.is_some()) {
            return false;
        }
        requires_header |= ProxyProtocolSettings::is_required(listener.proxy_protocol.as_ref());
    }
    requires_header
}
