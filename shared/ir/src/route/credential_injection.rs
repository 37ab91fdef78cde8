//! Credentials added to requests.

use crate::serialization::bytes::PrivateBytes;

/// A credential to add to requests.
#[apply(ir_struct!)]
pub struct CredentialInjection {
    /// Unique name, used in the filter and secret names.
    pub name: String,
    /// The header to write; Authorization when not set.
    pub header: Option<String>,
    /// Whether an existing header is replaced.
    pub overwrite: Option<bool>,
    /// The header's value.
    pub credential: PrivateBytes,
}
