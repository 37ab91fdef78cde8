//! HTTP basic authentication.

use crate::serialization::bytes::PrivateBytes;

/// Basic authentication settings.
#[apply(ir_struct!)]
pub struct BasicAuth {
    /// Unique name, used in the filter name.
    pub name: String,
    /// The htpasswd file.
    #[serde(skip_serializing_if = "PrivateBytes::is_empty")]
    pub users: PrivateBytes,
    /// The header that forwards the username upstream.
    pub forward_username_header: Option<String>,
}
