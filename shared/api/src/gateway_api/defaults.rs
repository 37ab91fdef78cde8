//! Defaults for Gateway API objects: the `default:` entries of the CRDs.
//!
//! The API server fills these in, but objects read from files lack them. So objects are kept as written, and these
//! methods return the effective values.

use crate::gateway_api::fraction::Fraction;
use crate::gateway_api::gateway::listener::{AllowedRoutes, FromNamespaces};
use crate::gateway_api::gateway::tls::{ListenerTlsConfig, TlsModeType};
use crate::gateway_api::http_route::{
    HeaderMatchType, HttpBackendRef, HttpHeaderMatch, HttpPathMatch, HttpQueryParamMatch, PathMatchType,
    QueryParamMatchType,
};
use crate::gateway_api::http_route_rule_filter::HttpRequestRedirectFilter;
use crate::gateway_api::references::{BackendObjectReference, ParentReference, SecretObjectReference};

/// The group of the Gateway API.
pub const GATEWAY_GROUP: &str = crate::kinds::GATEWAY_API;

impl ParentReference {
    /// The parent's group; that of the Gateway API when absent.
    pub fn group(&self) -> &str {
        self.group.as_deref().unwrap_or(GATEWAY_GROUP)
    }

    /// The parent's kind; Gateway when absent.
    pub fn kind(&self) -> &str {
        self.kind.as_deref().unwrap_or("Gateway")
    }
}

impl BackendObjectReference {
    /// The backend's group; the core group when absent.
    pub fn group(&self) -> &str {
        self.group.as_deref().unwrap_or_default()
    }

    /// The backend's kind; Service when absent.
    pub fn kind(&self) -> &str {
        self.kind.as_deref().unwrap_or("Service")
    }
}

impl HttpBackendRef {
    /// The backend's group; the core group when absent.
    pub fn group(&self) -> &str {
        self.group.as_deref().unwrap_or_default()
    }

    /// The backend's kind; Service when absent.
    pub fn kind(&self) -> &str {
        self.kind.as_deref().unwrap_or("Service")
    }

    /// Its share of the requests, in proportion to the other weights; 1 when absent.
    pub fn weight(&self) -> i32 {
        self.weight.unwrap_or(1)
    }
}

impl SecretObjectReference {
    /// The group; the core group when absent.
    pub fn group(&self) -> &str {
        self.group.as_deref().unwrap_or_default()
    }

    /// The kind; Secret when absent.
    pub fn kind(&self) -> &str {
        self.kind.as_deref().unwrap_or("Secret")
    }
}

impl HttpPathMatch {
    /// How the path is compared; by prefix when absent.
    pub fn match_type(&self) -> &PathMatchType {
        self.r#type.as_ref().unwrap_or(&PathMatchType::PathPrefix)
    }

    /// The value to match; `/` when absent.
    pub fn value(&self) -> &str {
        self.value.as_deref().unwrap_or("/")
    }
}

impl HttpHeaderMatch {
    /// How the header is compared; exactly when absent.
    pub fn match_type(&self) -> &HeaderMatchType {
        self.r#type.as_ref().unwrap_or(&HeaderMatchType::Exact)
    }
}

impl HttpQueryParamMatch {
    /// How the parameter is compared; exactly when absent.
    pub fn match_type(&self) -> &QueryParamMatchType {
        self.r#type.as_ref().unwrap_or(&QueryParamMatchType::Exact)
    }
}

impl HttpRequestRedirectFilter {
    /// Status of the redirect; 302 when absent.
    pub fn status_code(&self) -> i64 {
        self.status_code.unwrap_or(302)
    }
}

impl Fraction {
    /// The denominator; 100 when absent.
    pub fn denominator(&self) -> i32 {
        self.denominator.unwrap_or(100)
    }
}

impl ListenerTlsConfig {
    /// The TLS mode; `Terminate` when absent.
    pub fn mode(&self) -> &TlsModeType {
        self.mode.as_ref().unwrap_or(&TlsModeType::Terminate)
    }
}

impl AllowedRoutes {
    /// Where Routes may come from; the namespace of the Gateway when absent.
    pub fn from(&self) -> &FromNamespaces {
        self.namespaces
            .as_ref()
            .and_then(|namespaces| namespaces.from.as_ref())
            .unwrap_or(&FromNamespaces::Same)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn absent_fields_get_the_gateway_api_crd_defaults() {
        let backend: HttpBackendRef = serde_json::from_str(r#"{"name":"a"}"#).unwrap();
        assert_eq!((backend.group(), backend.kind(), backend.weight()), ("", "Service", 1));
        let parent: ParentReference = serde_json::from_str(r#"{"name":"a"}"#).unwrap();
        assert_eq!(
            (parent.group(), parent.kind()),
            ("gateway.networking.k8s.io", "Gateway")
        );
        let path = HttpPathMatch::default();
        assert_eq!((path.match_type(), path.value()), (&PathMatchType::PathPrefix, "/"));
        assert_eq!(HttpRequestRedirectFilter::default().status_code(), 302);
        assert_eq!(
            Fraction {
                numerator: 1,
                denominator: None
            }
            .denominator(),
            100
        );
        assert_eq!(ListenerTlsConfig::default().mode(), &TlsModeType::Terminate);
        assert_eq!(AllowedRoutes::default().from(), &FromNamespaces::Same);
    }
}
