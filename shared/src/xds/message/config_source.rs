//! Where Envoy gets further resources from.

use super::pb::core::config_source::ConfigSourceSpecifier;
use super::pb::core::{AggregatedConfigSource, ApiVersion, ConfigSource};
use super::values::seconds;

/// The ADS config source, without an initial fetch timeout.
pub(in crate::xds) fn ads() -> ConfigSource {
    ConfigSource { initial_fetch_timeout: Some(seconds(0)), ..ads_with_default_wait() }
}

/// The ADS config source, with Envoy's default initial fetch timeout.
pub(in crate::xds) fn ads_with_default_wait() -> ConfigSource {
    ConfigSource {
        resource_api_version: ApiVersion::V3.into(),
        config_source_specifier: Some(ConfigSourceSpecifier::Ads(AggregatedConfigSource {})),
        ..ConfigSource::default()
    }
}
