//! The earlier names of renamed methods. The workspace uses none of them. `gateway-shared` has those of other items.

use crate::config::{AgentMode, Config};
use crate::envoy_proxy::EnvoyProxy;
use crate::envoy_proxy::profile::{ProfileChoice, ProxyProfile};
use crate::{backend_traffic_policy, diagnostic, extension_server, kubernetes, raw_object, unknown_fields};

#[doc(hidden)]
impl backend_traffic_policy::compression::Compression {
    #[deprecated]
    pub fn numbers(&self) -> Vec<([&'static str; 2], Option<u32>, std::ops::RangeInclusive<u32>)> {
        self.numeric_settings()
    }
}

#[doc(hidden)]
impl diagnostic::Diagnostic {
    #[deprecated]
    pub fn is_open(&self) -> bool {
        self.is_awaiting_fetch()
    }

    #[deprecated]
    pub fn lies_in(
        self,
        kind: &'static str,
        key: &kubernetes::metadata::ObjectKey,
        path: gateway_documents::field_path::FieldPath,
    ) -> Self {
        self.with_origin(kind, key, path)
    }

    #[deprecated]
    pub fn meaning(self, value: Option<impl Into<serde_json::Value>>) -> Self {
        self.with_suggestion(value)
    }

    #[deprecated]
    pub fn mended_by(self, remedy: diagnostic::Remedy) -> Self {
        self.with_remedy(remedy)
    }
}

#[doc(hidden)]
impl extension_server::ExtensionServer {
    #[deprecated]
    pub fn has_policies(&self, (group, kind): (&str, &str)) -> bool {
        self.handles_policy((group, kind))
    }

    #[deprecated]
    pub fn is_referred_to(&self, group: &str, kind: &str) -> bool {
        self.handles_filter_or_backend(group, kind)
    }
}

#[doc(hidden)]
impl raw_object::Document {
    #[deprecated]
    pub fn of(self, kind: raw_object::RawKind) -> raw_object::RawObject {
        self.into_object(kind)
    }
}

#[doc(hidden)]
impl raw_object::RawObject {
    #[deprecated]
    pub fn refused(self, refusals: Vec<kubernetes::metadata::AdmissionError>) -> Self {
        self.with_admission_errors(refusals)
    }
}

#[doc(hidden)]
impl unknown_fields::UnknownFields {
    #[deprecated]
    pub fn closing(&self) -> impl Iterator<Item = &str> {
        self.failing_closed()
    }
}

#[doc(hidden)]
impl Config {
    #[deprecated]
    pub const fn is_standalone(&self) -> bool {
        matches!(self.mode(), AgentMode::Standalone)
    }
}

#[doc(hidden)]
impl ProxyProfile {
    #[deprecated]
    pub fn of(config: &Config, envoy_proxy: Option<&EnvoyProxy>) -> Self {
        config.profile(None, envoy_proxy).clusters()
    }

    #[deprecated]
    pub fn annotated(envoy_proxy: &EnvoyProxy) -> Option<Self> {
        ProfileChoice::annotated(envoy_proxy).map(ProfileChoice::clusters)
    }
}
