//! Released methods that were renamed or replaced. The workspace uses none of them. `gateway-shared` has the earlier names of other items.

use crate::{listener, protection, security, tls, traffic, values};

impl security::SecurityFeatures {
    /// Whether it has JWT, OIDC, basic auth or API keys, even optional ones.
    pub const fn authenticates(&self) -> bool {
        self.jwt.is_some() || self.oidc.is_some() || self.api_key_auth.is_some() || self.basic_auth.is_some()
    }
}

#[doc(hidden)]
impl listener::client_trust::ClientTrust {
    #[deprecated]
    pub fn of(
        settings: Option<&gateway_api::client_traffic_policy::requests::ClientIpDetectionSettings>,
    ) -> Result<Self, &str> {
        Self::from_settings(settings)
    }

    #[deprecated]
    pub fn of_hops(count: u32) -> Self {
        Self::from_hops(count)
    }
}

#[doc(hidden)]
impl protection::CertificateRequirement {
    #[deprecated]
    pub const fn of(tls: Option<&tls::TlsConfig>) -> Self {
        Self::from_tls(tls)
    }
}

#[doc(hidden)]
impl traffic::rate_limit::CidrMatch {
    #[deprecated]
    pub fn of(text: &str) -> Option<Self> {
        Self::parse(text)
    }
}

#[doc(hidden)]
impl values::regular_expression::RegularExpression {
    #[deprecated]
    pub fn of_wildcard(text: &str) -> Self {
        Self::from_wildcard(text)
    }

    #[deprecated]
    pub fn meant(text: &str) -> Option<Self> {
        Self::suggest_correction(text)
    }
}
