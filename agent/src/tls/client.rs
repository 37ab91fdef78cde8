//! TLS for the agent's clients: their configuration, and the cause of a failed connection.

pub use gateway_probe::tls::{ClientIdentity, Trust, authorities, client};

use crate::program::errors::error_text;

/// The root cause of a connection error, since the wrapping errors don't help to fix it.
pub fn root_cause(error: &(dyn std::error::Error + 'static)) -> String {
    let mut innermost = error;
    while let Some(source) = innermost.source() {
        innermost = source;
    }
    error_text(innermost)
}
