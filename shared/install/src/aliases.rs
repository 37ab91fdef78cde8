//! The earlier names of renamed methods. The workspace uses none of them. `gateway-shared` has those of other items.

use gateway_api::envoy_proxy::profile::{ProfileChoice, ProxyProfile};
use gateway_resources::decode::ManifestFinding;

use crate::{InstallStep, chart, configuration, values};

#[doc(hidden)]
impl configuration::ConfigFile {
    #[deprecated]
    pub fn with(self, values: &values::Values) -> Self {
        self.with_own_keys(values)
    }

    #[deprecated]
    pub fn with_all(self, values: &values::Values) -> Result<Self, Vec<ManifestFinding>> {
        self.with_values(values)
    }

    #[deprecated]
    pub fn or_proxy_profile(self, profile: Option<ProxyProfile>) -> Result<Self, Vec<ManifestFinding>> {
        self.or_profile(profile.map(ProfileChoice::from))
    }
}

#[doc(hidden)]
impl chart::ChartValues {
    #[deprecated]
    pub fn text(&self, path: &str) -> Option<&str> {
        self.non_empty_string(path)
    }
}

#[doc(hidden)]
impl InstallStep {
    #[deprecated]
    pub const fn words(self) -> &'static str {
        self.display_name()
    }
}

#[doc(hidden)]
impl values::Values {
    #[deprecated]
    pub fn remembered(&self) -> Self {
        self.to_stored()
    }
}
