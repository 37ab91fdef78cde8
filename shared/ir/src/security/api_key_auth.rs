//! API keys.

use crate::serialization::absence::null_as_default;
use crate::serialization::bytes::PrivateBytes;

/// API keys to check.
#[apply(ir_struct!)]
pub struct ApiKeyAuth {
    /// Clients and their keys.
    pub credentials: Vec<ApiKeyCredential>,
    /// Where keys are looked for, in order.
    #[serde(deserialize_with = "null_as_default")]
    #[serde_with(skip_apply)]
    pub extract_from: Vec<ExtractFrom>,
    /// The header that forwards the client ID upstream.
    #[serde(rename = "forwardClientIDHeader")]
    pub forward_client_id_header: Option<String>,
    /// Whether keys are removed from requests.
    pub sanitize: Option<bool>,
}

/// A client and its key.
#[apply(ir_struct!)]
pub struct ApiKeyCredential {
    /// The client.
    pub client: PrivateBytes,
    /// Its key.
    pub key: PrivateBytes,
}

/// Where keys are looked for. One field is set.
#[apply(ir_struct!)]
pub struct ExtractFrom {
    /// In these headers.
    pub headers: Vec<String>,
    /// In these query parameters.
    pub params: Vec<String>,
    /// In these cookies.
    pub cookies: Vec<String>,
}
