//! HTTP basic authentication.

use crate::ir::form::bytes::PrivateBytes;

/// Basic authentication settings.
#[apply(serde_object!)]
#[derive(Clone, Debug, Default, PartialEq)]
pub struct BasicAuth {
    /// Unique name, used in the filter name.
    #[serde(default)]
    pub name: String,
    /// The htpasswd file.
    #[serde(default, skip_serializing_if = "PrivateBytes::is_empty")]
    pub users: PrivateBytes,
    /// The header that forwards the username upstream.
    pub forward_username_header: Option<String>,
}
