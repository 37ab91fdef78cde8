//! The runtime keys that make Envoy encrypt OIDC cookies with AES-GCM. Its default, AES-CBC, has a padding oracle
//! (CVE-2026-47775).

use serde_json::Value;

/// The keys and their safe values.
pub(super) const SAFE_RUNTIME_KEYS: [(&str, bool); 2] = [
    ("envoy.reloadable_features.oauth2_use_gcm_encryption", true),
    ("envoy.reloadable_features.oauth2_legacy_cbc_decrypt_compat", false),
];

/// The keys that don't have their safe value in `bootstrap`, each with that value.
pub(crate) fn unsafe_runtime_keys(bootstrap: &str) -> Vec<(&'static str, bool)> {
    let document: Value = gateway_documents::yaml::embedded(bootstrap).unwrap_or_default();
    SAFE_RUNTIME_KEYS
        .into_iter()
        .filter(|(key, safe)| runtime_value(&document, key) != Some(*safe))
        .collect()
}

/// The value of `key` in the static runtime layers of a bootstrap. A later layer takes precedence.
fn runtime_value(bootstrap: &Value, key: &str) -> Option<bool> {
    let runtime = bootstrap
        .get("layered_runtime")
        .or_else(|| bootstrap.get("layeredRuntime"))?;
    let layers = runtime.get("layers")?.as_array()?;
    layers.iter().rev().find_map(|layer| {
        let values = layer.get("static_layer").or_else(|| layer.get("staticLayer"))?;
        value_in(values, key)
    })
}

/// The value of a runtime key, whose dots may be written as nested mappings.
fn value_in(layer: &Value, key: &str) -> Option<bool> {
    layer
        .as_object()?
        .iter()
        .find_map(|(name, value)| match key.strip_prefix(name.as_str())? {
            "" => boolean(value),
            rest => value_in(value, rest.strip_prefix('.')?),
        })
}

/// A boolean, which may be written as a string.
fn boolean(value: &Value) -> Option<bool> {
    match value {
        Value::String(text) => text.parse().ok(),
        _ => value.as_bool(),
    }
}
