//! Dynamic modules.

use serde::Deserialize;
use serde::Serialize;
use serde_json::Value;

/// A shared library loaded into the proxy.
#[apply(serde_object!)]
#[derive(Clone, Debug, Default, PartialEq)]
pub struct DynamicModule {
    /// Unique name, used in the filter name.
    #[serde(default)]
    pub name: String,
    /// Its path inside the proxy.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub path: String,
    /// Where it is fetched from.
    pub remote: Option<RemoteDynamicModuleSource>,
    /// The filter inside it.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub filter_name: String,
    /// The filter's configuration.
    pub config: Option<Value>,
    /// Whether it stays loaded.
    #[serde(default)]
    pub do_not_close: bool,
    /// Whether its symbols are visible to other libraries.
    #[serde(default)]
    pub load_globally: bool,
    /// Whether it is a terminal filter, which produces the response itself.
    #[serde(default)]
    pub terminal_filter: bool,
}

/// A module the proxy fetches.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct RemoteDynamicModuleSource {
    /// The URL to fetch it from.
    #[serde(default)]
    pub url: String,
    /// Its expected SHA-256 hash.
    #[serde(default)]
    pub sha256: String,
}
