//! The profile of a fleet's proxies: a setting of the installation, which an annotation on an EnvoyProxy overrides.

use super::EnvoyProxy;
use crate::diagnostic::{Diagnostic, FieldPath};
use crate::schema::string_enum::string_enum;

/// The annotation with which an EnvoyProxy chooses a profile. It is not a field, which Envoy Gateway's CRD would prune.
pub const PROFILE_ANNOTATION: &str = "kubectl-gateway.io/proxy-profile";

string_enum! {
    /// Whether proxies have Envoy Gateway's statistics and clusters, or fewer of them at a lower cost.
    pub closed enum ProxyProfile {
        Compatible = "Compatible",
        Lean = "Lean",
    }
}

impl Default for ProxyProfile {
    fn default() -> Self {
        Self::DEFAULT
    }
}

impl ProxyProfile {
    /// The profile of a configuration that doesn't choose one.
    pub const DEFAULT: Self = Self::Compatible;

    /// The profile that the annotation of an EnvoyProxy names, if it has one that names a profile.
    pub fn annotated(envoy_proxy: &EnvoyProxy) -> Option<Self> {
        annotation(envoy_proxy)?.parse().ok()
    }

    /// The fault of an annotation that names no profile. Its path leads into the EnvoyProxy.
    pub fn annotation_fault(envoy_proxy: &EnvoyProxy) -> Option<Diagnostic> {
        let error = annotation(envoy_proxy)?.parse::<Self>().err()?;
        let path = FieldPath::field("annotations").within("metadata");
        let message = format!("{PROFILE_ANNOTATION} has the {error}");
        Some(Diagnostic::new(path, "InvalidParameters", message))
    }

    /// Whether this is the default profile.
    pub fn is_default(&self) -> bool {
        *self == Self::DEFAULT
    }
}

fn annotation(envoy_proxy: &EnvoyProxy) -> Option<&str> {
    envoy_proxy.metadata.annotations.get(PROFILE_ANNOTATION)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::config::Config;
    use crate::envoy_gateway::EnvoyGateway;

    fn annotated(value: &str) -> EnvoyProxy {
        let mut proxy = EnvoyProxy::default();
        proxy.metadata.annotations = [(PROFILE_ANNOTATION, value)].into_iter().collect();
        proxy
    }

    #[test]
    fn profile_is_that_of_the_installation_unless_an_annotation_overrides_it() {
        let default = Config::default();
        let lean = Config::new(&EnvoyGateway::from_value(&json!({"proxyProfile": "Lean"})).unwrap());
        for (config, proxy, expected) in [
            (&default, None, ProxyProfile::Compatible),
            (&default, Some(annotated("Lean")), ProxyProfile::Lean),
            (&lean, None, ProxyProfile::Lean),
            (&lean, Some(EnvoyProxy::default()), ProxyProfile::Lean),
            (&lean, Some(annotated("Compatible")), ProxyProfile::Compatible),
        ] {
            assert_eq!(ProxyProfile::of(config, proxy.as_ref()), expected, "{proxy:?}");
        }
    }

    #[test]
    fn annotation_with_an_unknown_value_is_a_fault_that_lists_the_profiles() {
        assert_eq!(ProxyProfile::annotation_fault(&annotated("Lean")), None);
        assert_eq!(ProxyProfile::annotation_fault(&EnvoyProxy::default()), None);
        for value in ["lean", ""] {
            let fault = ProxyProfile::annotation_fault(&annotated(value)).unwrap();
            assert!(fault.message.contains("Compatible, Lean"), "{fault}");
            assert!(fault.message.contains(PROFILE_ANNOTATION), "{fault}");
        }
    }
}
