//! WebAssembly modules.

use serde::Deserialize;
use serde::Serialize;
use serde_json::Value;

/// A WebAssembly module.
#[apply(serde_object!)]
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Wasm {
    /// Unique name, used in the filter name.
    #[serde(default)]
    pub name: String,
    /// The root id inside the module.
    #[serde(rename = "rootID")]
    pub root_id: Option<String>,
    /// The plugin's name.
    #[serde(default)]
    pub wasm_name: String,
    /// Its configuration.
    #[serde(default)]
    #[serde_with(skip_apply)]
    pub config: Option<Value>,
    /// Whether requests pass when it fails.
    #[serde(default)]
    pub fail_open: bool,
    /// Where the proxy gets the code.
    pub http_wasm_code: Option<HttpWasmCode>,
    /// Environment variables it may read.
    pub host_keys: Vec<String>,
}

/// Code the proxy fetches by HTTP.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct HttpWasmCode {
    /// The URL the proxy fetches it from.
    #[serde(rename = "servingURL", default)]
    pub serving_url: String,
    /// Its expected SHA-256 hash.
    #[serde(default)]
    pub sha256: String,
    /// The URL it was originally downloaded from.
    #[serde(rename = "originalDownloadingURL", default)]
    pub original_downloading_url: String,
}
