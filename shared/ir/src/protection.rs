//! What protects a route or a listener, and whether two of them are protected alike.
//!
//! A request that arrives at another route or listener than its own must not meet less protection there.

use gateway_api::backend::tls::TlsVersion;
use gateway_api::client_traffic_policy::requests::WithUnderscoresAction;

use crate::listener::client_settings::HeaderSettings;
use crate::listener::http::HttpListener;
use crate::route::http::HttpRoute;
use crate::security::SecurityFeatures;
use crate::tls::TlsConfig;
use crate::traffic::rate_limit::RateLimit;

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

impl HttpRoute {
    /// Whether authentication or authorization applies to the route.
    pub fn requires_credentials(&self) -> bool {
        let has_policy = self.security.as_deref().is_some_and(SecurityFeatures::requires_credentials);
        has_policy || self.all_external_auth().next().is_some()
    }

    /// Whether the route is configured to refuse some requests. Extensions may do that, so they count.
    pub fn is_protected(&self) -> bool {
        self.requires_credentials()
            || self.security.as_ref().is_some_and(|security| security.csrf.is_some())
            || self.envoy_extensions.is_some()
            || !self.extension_refs.is_empty()
            || !self.extension_server_policies.is_empty()
            || self.rate_limit().is_some()
            || self.refusal().is_some()
    }

    /// Whether the route returns 500, as it does if its protection can't be enforced.
    pub fn may_be_closed(&self) -> bool {
        self.direct_status() == Some(500)
    }

    /// Whether both routes refuse the same requests.
    pub fn is_protected_like(&self, other: &Self) -> bool {
        same_security(self.security.as_deref(), other.security.as_deref())
            && self.all_external_auth().eq(other.all_external_auth())
            && self.envoy_extensions == other.envoy_extensions
            && self.extension_refs == other.extension_refs
            && self.extension_server_policies == other.extension_server_policies
            && self.rate_limit() == other.rate_limit()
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
    fn requires_credentials(&self) -> bool {
        let Self { cors: _, csrf: _, jwt, oidc, api_key_auth, basic_auth, ext_auth, authorization } = self;
        jwt.is_some()
            || oidc.is_some()
            || api_key_auth.is_some()
            || basic_auth.is_some()
            || ext_auth.is_some()
            || authorization.is_some()
    }

    /// The settings without CORS, which refuses nothing, and without the names that come from the policy's name.
    fn without_names(&self) -> Self {
        let mut features = Self { cors: None, ..self.clone() };
        if let Some(basic_auth) = &mut features.basic_auth {
            basic_auth.name.clear();
        }
        if let Some(jwt) = &mut features.jwt {
            jwt.requirement_name = None;
        }
        if let Some(authorization) = &mut features.authorization {
            for rule in &mut authorization.rules {
                rule.name.clear();
            }
        }
        features
    }
}

fn same_security(one: Option<&SecurityFeatures>, other: Option<&SecurityFeatures>) -> bool {
    // The routes of one policy share its settings.
    if one.map(std::ptr::from_ref) == other.map(std::ptr::from_ref) {
        return true;
    }
    let comparable = |features: Option<&SecurityFeatures>| features.map(SecurityFeatures::without_names);
    comparable(one).unwrap_or_default() == comparable(other).unwrap_or_default()
}

impl HttpListener {
    /// Whether a client needs a certificate.
    pub fn requires_client_certificate(&self) -> bool {
        self.tls.as_ref().is_some_and(|tls| tls.require_client_certificate)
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
    let Some(headers) = &listener.headers else { return HeaderSettings::default() };
    // Rejecting is also the default without a policy.
    let underscores = headers.with_underscores_action.filter(|action| *action != WithUnderscoresAction::RejectRequest);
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
