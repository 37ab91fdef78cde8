//! What protects a route or a listener, and whether two of them are protected alike.
//!
//! A request that arrives at another route or listener than its own must not meet less protection there.

use gateway_api::backend::tls::TlsVersion;
use gateway_api::client_traffic_policy::requests::WithUnderscoresAction;

use crate::extensions::lua::Lua;
use crate::listener::client_settings::HeaderSettings;
use crate::listener::http::HttpListener;
use crate::route::http::HttpRoute;
use crate::security::SecurityFeatures;
use crate::security::authorization::{Authorization, AuthorizationRule};
use crate::security::basic_auth::BasicAuth;
use crate::security::jwt::Jwt;
use crate::tls::TlsConfig;
use crate::traffic::rate_limit::RateLimit;

/// The beginning of a hash of a protection's settings in Envoy's configuration. Those can include keys and passwords, so
/// it is redacted like them.
#[doc(hidden)]
pub const FINGERPRINT_PREFIX: &str = "fingerprint:";

/// A listener that isn't ready. It has no filter chain, so a listener with a wider hostname gets its connections.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct UnreadyListener {
    /// `namespace/gateway/section` of the listener.
    pub name: String,
    /// The port clients use.
    pub external_port: u32,
    /// Its hostname.
    pub hostname: String,
    /// Whether it would validate client certificates, has a policy that protects routes, or has a protected route.
    pub is_protected: bool,
}

impl UnreadyListener {
    /// Whether its hostname matches the `host` of a request.
    pub fn matches(&self, host: &str) -> bool {
        let host = host.to_ascii_lowercase();
        host == self.hostname || wildcard_covers(&self.hostname, &host)
    }
}

/// Whether `hostname` is a wildcard that matches `name`.
fn wildcard_covers(hostname: &str, name: &str) -> bool {
    hostname.strip_prefix('*').is_some_and(|suffix| name.ends_with(suffix))
}

/// What a listener requires of a client's certificate, from the weakest to the strongest.
///
/// Anyone can make a certificate that passes [`Self::Any`]. So it is a protection that can be lost or bypassed, but only
/// [`Self::Verified`] authenticates a client.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum CertificateRequirement {
    /// A client needs no certificate.
    Optional,
    /// A client needs a certificate, which may be untrusted.
    Any,
    /// A client needs a trusted certificate.
    Verified,
}

impl CertificateRequirement {
    /// The requirement of a listener that terminates `tls`.
    pub const fn from_tls(tls: Option<&TlsConfig>) -> Self {
        match tls {
            Some(tls) if tls.require_client_certificate && tls.accept_untrusted => Self::Any,
            Some(tls) if tls.require_client_certificate => Self::Verified,
            Some(_) | None => Self::Optional,
        }
    }
}

impl HttpRoute {
    /// Whether authentication or authorization applies to the route.
    pub fn requires_credentials(&self) -> bool {
        let has_policy = self
            .security
            .as_deref()
            .is_some_and(SecurityFeatures::requires_credentials);
        has_policy || self.has_auth_filter() || self.forward_auth().is_some()
    }

    /// The script that does forward authentication for the route.
    pub fn forward_auth(&self) -> Option<&Lua> {
        let mut scripts = self.envoy_extensions.as_ref()?.luas.iter();
        scripts.find(|script| script.is_forward_auth())
    }

    /// Whether the route or one of its backends has an ExternalAuth filter.
    pub fn has_auth_filter(&self) -> bool {
        self.all_external_auth().next().is_some()
    }

    /// Whether an extension of Envoy or an extension server applies to the route.
    pub fn has_extensions(&self) -> bool {
        self.envoy_extensions.is_some() || !self.extension_refs.is_empty() || !self.extension_server_policies.is_empty()
    }

    /// Whether the route is configured to refuse some requests. Extensions may do that, so they count.
    pub fn is_protected(&self) -> bool {
        self.requires_credentials()
            || self.security.as_ref().is_some_and(|security| security.csrf.is_some())
            || self.has_extensions()
            || self.rate_limit().is_some()
            || self.refusal().is_some()
    }

    /// Whether the route returns 500, as it does if its protection can't be enforced.
    pub fn may_be_closed(&self) -> bool {
        self.direct_status() == Some(500)
    }

    /// Whether the SecurityPolicies of both routes refuse the same requests.
    pub fn has_security_like(&self, other: &Self) -> bool {
        let none = SecurityFeatures::default();
        let security = self.security.as_deref().unwrap_or(&none);
        let other_security = other.security.as_deref().unwrap_or(&none);
        security.refuses_like(other_security)
    }

    /// Whether both routes refuse the same requests, apart from their SecurityPolicies.
    pub fn has_other_protections_like(&self, other: &Self) -> bool {
        self.all_external_auth().eq(other.all_external_auth())
            && are_alike(
                self.envoy_extensions.as_deref(),
                other.envoy_extensions.as_deref(),
                PartialEq::eq,
            )
            && self.extension_refs == other.extension_refs
            && self.extension_server_policies == other.extension_server_policies
            && are_alike(self.rate_limit(), other.rate_limit(), PartialEq::eq)
            && self.refusal() == other.refusal()
    }

    fn rate_limit(&self) -> Option<&RateLimit> {
        self.traffic.as_ref()?.rate_limit.as_deref()
    }

    fn direct_status(&self) -> Option<u32> {
        self.direct_response.as_ref()?.status_code
    }

    /// The status of a direct response that refuses the request.
    fn refusal(&self) -> Option<u32> {
        self.direct_status().filter(|status| (400..500).contains(status))
    }
}

impl SecurityFeatures {
    /// Whether it has JWT, OIDC, basic auth or API keys.
    pub const fn authenticates(&self) -> bool {
        self.jwt.is_some() || self.oidc.is_some() || self.api_key_auth.is_some() || self.basic_auth.is_some()
    }

    /// Whether it refuses a request without a valid JWT.
    pub fn requires_token(&self) -> bool {
        self.jwt
            .as_ref()
            .is_some_and(|jwt| !jwt.allow_missing && !jwt.allow_missing_or_failed)
    }

    const fn requires_credentials(&self) -> bool {
        self.authenticates() || self.ext_auth.is_some() || self.authorization.is_some()
    }

    /// Compares all but CORS, which refuses nothing, and the names that come from the policy's name.
    fn refuses_like(&self, other: &Self) -> bool {
        let Self {
            cors: _,
            csrf,
            jwt,
            oidc,
            api_key_auth,
            basic_auth,
            ext_auth,
            authorization,
        } = self;
        *csrf == other.csrf
            && *oidc == other.oidc
            && *api_key_auth == other.api_key_auth
            && *ext_auth == other.ext_auth
            && are_alike(jwt.as_deref(), other.jwt.as_deref(), same_jwt)
            && are_alike(basic_auth.as_deref(), other.basic_auth.as_deref(), same_basic_auth)
            && are_alike(
                authorization.as_deref(),
                other.authorization.as_deref(),
                same_authorization,
            )
    }
}

/// Whether both are absent, or are the `same`. The routes of one policy share its settings, which need no comparison.
fn are_alike<T>(one: Option<&T>, other: Option<&T>, same: fn(&T, &T) -> bool) -> bool {
    match (one, other) {
        (Some(one), Some(other)) => std::ptr::eq(one, other) || same(one, other),
        (None, None) => true,
        (Some(_), None) | (None, Some(_)) => false,
    }
}

fn same_jwt(one: &Jwt, other: &Jwt) -> bool {
    let Jwt {
        requirement_name: _,
        allow_missing,
        allow_missing_or_failed,
        providers,
    } = one;
    *allow_missing == other.allow_missing
        && *allow_missing_or_failed == other.allow_missing_or_failed
        && *providers == other.providers
}

fn same_basic_auth(one: &BasicAuth, other: &BasicAuth) -> bool {
    let BasicAuth {
        name: _,
        users,
        forward_username_header,
    } = one;
    *users == other.users && *forward_username_header == other.forward_username_header
}

fn same_authorization(one: &Authorization, other: &Authorization) -> bool {
    let Authorization { rules, default_action } = one;
    *default_action == other.default_action
        && rules.len() == other.rules.len()
        && rules
            .iter()
            .zip(&other.rules)
            .all(|(rule, other_rule)| same_rule(rule, other_rule))
}

fn same_rule(one: &AuthorizationRule, other: &AuthorizationRule) -> bool {
    let AuthorizationRule {
        name: _,
        action,
        operation,
        principal,
        cel,
    } = one;
    *action == other.action && *operation == other.operation && *principal == other.principal && *cel == other.cel
}

impl HttpListener {
    /// What it requires of a client's certificate.
    pub const fn certificate_requirement(&self) -> CertificateRequirement {
        CertificateRequirement::from_tls(self.tls.as_ref())
    }

    /// Whether a client needs a certificate, trusted or not.
    pub fn requires_client_certificate(&self) -> bool {
        self.certificate_requirement() != CertificateRequirement::Optional
    }

    /// Whether one of its wildcard hostnames matches `name`.
    pub fn covers(&self, name: &str) -> bool {
        self.hostnames.iter().any(|hostname| wildcard_covers(hostname, name))
    }

    /// Whether both listeners accept the same TLS handshakes, apart from the server name.
    pub fn accepts_clients_like(&self, other: &Self) -> bool {
        self.tls.as_ref().map(client_requirements) == other.tls.as_ref().map(client_requirements)
    }

    /// Whether a policy sees the same client address, path and headers at both listeners.
    pub fn reads_requests_like(&self, other: &Self) -> bool {
        self.client_ip_detection == other.client_ip_detection
            && self.path == other.path
            && request_header_settings(self) == request_header_settings(other)
    }
}

/// The TLS settings that decide which clients may connect.
fn client_requirements(tls: &TlsConfig) -> TlsConfig {
    let mut requirements = TlsConfig {
        certificates: Vec::new(),
        alpn_protocols: None,
        stateless_session_resumption: false,
        stateful_session_resumption: false,
        fingerprints: Vec::new(),
        ..tls.clone()
    };
    // Envoy's default, which a policy writes out.
    requirements.min_version.get_or_insert(TlsVersion::V1_2);
    requirements.max_version = None;
    if let Some(ca) = &mut requirements.ca_certificate {
        ca.name.clear();
    }
    if let Some(crl) = &mut requirements.crl {
        crl.name.clear();
    }
    requirements
}

/// The settings that change a request's headers before the filters see them.
fn request_header_settings(listener: &HttpListener) -> HeaderSettings {
    let Some(headers) = &listener.headers else {
        return HeaderSettings::default();
    };
    // Rejecting is also the default without a policy.
    let underscores = headers
        .with_underscores_action
        .filter(|action| *action != WithUnderscoresAction::RejectRequest);
    HeaderSettings {
        x_forwarded_client_cert: headers.x_forwarded_client_cert.clone(),
        with_underscores_action: underscores,
        early_request_header_mutations: headers.early_request_header_mutations.clone(),
        early_add_request_headers: headers.early_add_request_headers.clone(),
        early_remove_request_headers: headers.early_remove_request_headers.clone(),
        early_remove_request_headers_on_match: headers.early_remove_request_headers_on_match.clone(),
        ..HeaderSettings::default()
    }
}
