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

string_enum! {
    /// A profile as users write it. It is a type of its own, since a new variant would break programs that match on
    /// [`ProxyProfile`].
    #[non_exhaustive]
    pub closed enum ProfileChoice {
        Compatible = "Compatible",
        Lean = "Lean",
        LeanStatistics = "LeanStatistics",
    }
}

impl ProfileChoice {
    /// The key of the profile in the configuration and in the values of an installation.
    pub const KEY: &str = "proxyProfile";

    /// The profile that the annotation of an EnvoyProxy names, if it has one that names a profile.
    pub fn annotated(envoy_proxy: &EnvoyProxy) -> Option<Self> {
        annotation(envoy_proxy)?.parse().ok()
    }

    /// The profile whose statistics the proxies have.
    pub const fn statistics(self) -> ProxyProfile {
        match self {
            Self::Compatible => ProxyProfile::Compatible,
            Self::Lean | Self::LeanStatistics => ProxyProfile::Lean,
        }
    }

    /// The profile whose clusters the proxies have.
    pub const fn clusters(self) -> ProxyProfile {
        match self {
            Self::Compatible | Self::LeanStatistics => ProxyProfile::Compatible,
            Self::Lean => ProxyProfile::Lean,
        }
    }
}

impl From<ProxyProfile> for ProfileChoice {
    fn from(profile: ProxyProfile) -> Self {
        match profile {
            ProxyProfile::Compatible => Self::Compatible,
            ProxyProfile::Lean => Self::Lean,
        }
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

    /// The fault of an annotation that names no profile. Its path leads into the EnvoyProxy.
    pub fn annotation_fault(envoy_proxy: &EnvoyProxy) -> Option<Diagnostic> {
        let error = annotation(envoy_proxy)?.parse::<ProfileChoice>().err()?;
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
        use ProfileChoice::{Compatible, Lean, LeanStatistics};
        for (installed, proxy, expected) in [
            (None, None, Compatible),
            (None, Some(annotated("Lean")), Lean),
            (Some(Lean), None, Lean),
            (Some(Lean), Some(EnvoyProxy::default()), Lean),
            (Some(Lean), Some(annotated("Compatible")), Compatible),
            (Some(Lean), Some(annotated("LeanStatistics")), LeanStatistics),
            (Some(LeanStatistics), None, LeanStatistics),
            (Some(LeanStatistics), Some(annotated("Compatible")), Compatible),
        ] {
            let written = installed.map_or(json!({}), |profile| json!({"proxyProfile": profile}));
            let file = EnvoyGateway::from_value(&written).unwrap();
            let profile = Config::new(&file).profile(file.runtime_flags.as_ref(), proxy.as_ref());
            assert_eq!(profile, expected, "{written} {proxy:?}");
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

    #[test]
    fn lean_statistics_is_written_as_it_was_read() {
        let written = json!({"proxyProfile": "LeanStatistics", "runtimeFlags": {"enabled": ["XDSNameSchemeV2"]}});
        let file = EnvoyGateway::from_value(&written).unwrap();
        assert_eq!(file.profile(), Some(ProfileChoice::LeanStatistics));
        let document = Config::new(&file).with_extras(&file);
        for path in ["/proxyProfile", "/runtimeFlags/enabled"] {
            assert_eq!(document.pointer(path), written.pointer(path));
        }
    }
}
