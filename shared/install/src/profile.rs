//! Reads and writes the key `proxyProfile` of the values. `Values::proxy_profile` can't hold `LeanStatistics`, so that
//! value is kept among the chart's keys. Both fields are flattened, so both see the key.

use gateway_api::envoy_proxy::profile::{ProfileChoice, ProxyProfile};
use serde::de::Error as _;
use serde::{Deserialize as _, Deserializer, Serializer};
use serde_json::{Map, Value};

use crate::chart::ChartValues;

/// Whether `chart` has `proxyProfile: LeanStatistics`.
pub(crate) fn has_lean_statistics(chart: &ChartValues) -> bool {
    chart.non_empty_string(ProfileChoice::KEY) == Some(ProfileChoice::LeanStatistics.as_str())
}

/// Reads the chart's keys, with the profile only if it is `LeanStatistics`.
pub(crate) fn deserialize_chart<'de, D: Deserializer<'de>>(deserializer: D) -> Result<ChartValues, D::Error> {
    let mut chart = ChartValues::deserialize(deserializer)?;
    if !has_lean_statistics(&chart) {
        chart.0.remove(ProfileChoice::KEY);
    }
    Ok(chart)
}

/// Reads any other profile.
pub(crate) fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<ProxyProfile>, D::Error> {
    let mut keys = Map::<String, Value>::deserialize(deserializer)?;
    let written = keys.remove(ProfileChoice::KEY).unwrap_or_default();
    match serde_json::from_value(written).map_err(D::Error::custom)? {
        None | Some(ProfileChoice::LeanStatistics) => Ok(None),
        Some(profile) => Ok(Some(profile.clusters())),
    }
}

/// Writes the key, if there is a profile.
pub(crate) fn serialize<S: Serializer>(profile: &Option<ProxyProfile>, serializer: S) -> Result<S::Ok, S::Error> {
    serializer.collect_map(profile.map(|profile| (ProfileChoice::KEY, profile)))
}
