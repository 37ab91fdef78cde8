//! Cross-origin rules.

use gateway_api::duration::Duration;

use crate::route::string_match::StringMatch;
use crate::serialization::absence::is_default;

/// Which other origins may use a route, and how.
#[apply(ir_struct!)]
pub struct Cors {
    /// Origins.
    pub allow_origins: Vec<StringMatch>,
    /// Methods.
    pub allow_methods: Vec<String>,
    /// Request headers.
    pub allow_headers: Vec<String>,
    /// Response headers scripts may read.
    pub expose_headers: Vec<String>,
    /// How long browsers may cache a preflight response.
    pub max_age: Option<Duration>,
    /// Whether credentials such as cookies may be sent.
    #[serde(skip_serializing_if = "is_default")]
    pub allow_credentials: bool,
}
