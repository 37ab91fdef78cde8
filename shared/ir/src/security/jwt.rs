//! JSON Web Tokens.

use std::sync::Arc;

use gateway_api::duration::Duration;
use gateway_api::security_policy::jwt::{ClaimToHeader, JwtExtractor};

use crate::destination::RouteDestination;
use crate::serialization::absence::is_default;
use crate::traffic::TrafficFeatures;

/// JWT authentication settings.
#[apply(ir_struct!)]
pub struct Jwt {
    /// The name of the requirement in Envoy; `None` names it after its content.
    pub requirement_name: Option<String>,
    /// Whether requests without a token are allowed.
    #[serde(skip_serializing_if = "is_default")]
    pub allow_missing: bool,
    /// Whether requests with an invalid token are allowed too.
    #[serde(skip_serializing_if = "is_default")]
    pub allow_missing_or_failed: bool,
    /// The providers; a token from any of them is accepted.
    pub providers: Vec<JwtProvider>,
}

/// An issuer of tokens.
#[apply(ir_struct!)]
pub struct JwtProvider {
    /// Unique name.
    pub name: String,
    /// Its `iss` claim.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub issuer: String,
    /// Accepted `aud` claims; all when empty.
    pub audiences: Vec<String>,
    /// Where its keys are fetched from.
    #[serde(rename = "remoteJWKS")]
    pub remote_jwks: Option<RemoteJwks>,
    /// Its keys.
    #[serde(rename = "localJWKS")]
    pub local_jwks: Option<String>,
    /// Claims to copy into request headers.
    pub claim_to_headers: Vec<ClaimToHeader>,
    /// Whether the route is recomputed afterwards.
    pub recompute_route: Option<bool>,
    /// Where tokens are looked for.
    pub extract_from: Option<JwtExtractor>,
}

/// Keys fetched by the proxy.
#[apply(ir_struct!)]
pub struct RemoteJwks {
    /// The server.
    pub destination: Option<Arc<RouteDestination>>,
    /// Traffic settings for calls to the server.
    pub traffic: Option<Arc<TrafficFeatures>>,
    /// The keys' URI.
    pub uri: String,
    /// How long the keys are cached.
    pub cache_duration: Option<Duration>,
    /// How long to wait before fetching again after a failure.
    pub failed_refetch_duration: Option<Duration>,
}
