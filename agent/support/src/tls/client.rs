//! The cause of a client's failed connection. `gateway-tls-client` has the clients' configuration.

use gateway_errors::error_text;

/// The root cause of a connection error, since the wrapping errors don't help to fix it.
pub fn root_cause(error: &(dyn std::error::Error + 'static)) -> String {
    let mut innermost = error;
    while let Some(source) = innermost.source() {
        innermost = source;
    }
    error_text(innermost)
}
