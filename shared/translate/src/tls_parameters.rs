//! Reports TLS ciphers, curves and signature algorithms that Envoy doesn't support as faults.

use gateway_api::diagnostic::{Diagnostic, FieldPath};
use gateway_ir::values::tls_parameters::{self, UnknownTlsParameter};

/// The first unsupported name, with a path relative to the TLS settings.
pub(crate) fn fault(
    ciphers: &[String],
    curves: &[String],
    signatures: &[String],
    reason: &'static str,
) -> Option<Diagnostic> {
    let UnknownTlsParameter { field, index, message } = tls_parameters::first_unknown(ciphers, curves, signatures)?;
    Some(Diagnostic::new(FieldPath::root(), reason, message).within_item(field, index))
}
