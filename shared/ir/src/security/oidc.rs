//! Login by OpenID Connect.

use std::sync::Arc;

use gateway_api::duration::Duration;
use gateway_api::security_policy::oidc::{OidcCookieConfig, OidcCookieNames, OidcDenyRedirect, OidcPostLogoutRedirect};

use crate::destination::RouteDestination;
use crate::serialization::absence::is_default;
use crate::serialization::bytes::PrivateBytes;
use crate::traffic::TrafficFeatures;

/// Login by OpenID Connect.
#[apply(ir_struct!)]
pub struct Oidc {
    /// Unique name, used in the filter name.
    pub name: String,
    /// The OIDC provider.
    pub provider: OidcProvider,
    /// The OAuth client ID.
    #[serde(rename = "clientID")]
    pub client_id: String,
    /// The OAuth client secret.
    #[serde(skip_serializing_if = "PrivateBytes::is_empty")]
    pub client_secret: PrivateBytes,
    /// The key that signs cookies.
    #[serde(skip_serializing_if = "PrivateBytes::is_empty")]
    pub hmac_secret: PrivateBytes,
    /// The requested scopes.
    pub scopes: Vec<String>,
    /// The requested resources.
    pub resources: Vec<String>,
    /// The URL the provider redirects to after login.
    #[serde(rename = "redirectURL", skip_serializing_if = "String::is_empty")]
    pub redirect_url: String,
    /// The path of the redirect URL.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub redirect_path: String,
    /// The path that logs users out.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub logout_path: String,
    /// Where the provider sends users after a logout. One of its fields is set.
    pub post_logout_redirect: Option<OidcPostLogoutRedirect>,
    /// Whether the access token is sent upstream.
    #[serde(skip_serializing_if = "is_default")]
    pub forward_access_token: bool,
    /// The header in which the id token is sent upstream.
    #[serde(rename = "forwardIDTokenHeader")]
    pub forward_id_token_header: Option<String>,
    /// Lifetime of tokens that come without an expiry.
    #[serde(rename = "defaultTokenTTL")]
    pub default_token_ttl: Option<Duration>,
    /// Whether tokens are renewed with the refresh token.
    #[serde(skip_serializing_if = "is_default")]
    pub refresh_token: bool,
    /// Lifetime of refresh tokens that come without an expiry.
    #[serde(rename = "defaultRefreshTokenTTL")]
    pub default_refresh_token_ttl: Option<Duration>,
    /// Lifetime of the CSRF token.
    #[serde(rename = "csrfTokenTTL")]
    pub csrf_token_ttl: Option<Duration>,
    /// Lifetime of the PKCE code verifier.
    #[serde(rename = "codeVerifierTTL")]
    pub code_verifier_ttl: Option<Duration>,
    /// A suffix that makes this filter's cookie names unique.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub cookie_suffix: String,
    /// Names of cookies.
    pub cookie_name_overrides: Option<OidcCookieNames>,
    /// Domain of cookies.
    pub cookie_domain: Option<String>,
    /// Attributes of cookies.
    pub cookie_config: Option<OidcCookieConfig>,
    /// Whether a token that is too large for one cookie is split across several.
    #[serde(skip_serializing_if = "is_default")]
    pub token_cookie_chunking: bool,
    /// Whether requests that carry a token skip the login.
    #[serde(skip_serializing_if = "is_default")]
    pub pass_through_auth_header: bool,
    /// Whether tokens are stored in cookies unencrypted.
    #[serde(skip_serializing_if = "is_default")]
    pub disable_token_encryption: bool,
    /// Requests that get 401 instead of a redirect.
    pub deny_redirect: Option<OidcDenyRedirect>,
}

/// An OIDC provider.
#[apply(ir_struct!)]
pub struct OidcProvider {
    /// The server.
    pub destination: Option<Arc<RouteDestination>>,
    /// Traffic settings for calls to the server.
    pub traffic: Option<Arc<TrafficFeatures>>,
    /// The URL where users log in.
    pub authorization_endpoint: String,
    /// The URL where tokens are requested.
    pub token_endpoint: String,
    /// The URL where users are logged out.
    pub end_session_endpoint: Option<String>,
}
