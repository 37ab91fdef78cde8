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
    let runtime = document
        .get("layered_runtime")
        .or_else(|| document.get("layeredRuntime"));
    let layers = runtime
        .and_then(|runtime| runtime.get("layers")?.as_array())
        .into_iter()
        .flatten();
    let layers: Vec<&Value> = layers
        .filter_map(|it| it.get("static_layer").or_else(|| it.get("staticLayer")))
        .collect();
    // A later layer takes precedence.
    let value = |key: &str| layers.iter().rev().find_map(|layer| value_in(layer, key));
    SAFE_RUNTIME_KEYS
        .into_iter()
        .filter(|(key, safe)| value(key) != Some(*safe))
        .collect()
}

/// The value of a runtime key, whose dots may be written as nested mappings.
fn value_in(layer: &Value, key: &str) -> Option<bool> {
    layer
        .as_object()?
        .iter()
        .find_map(|(name, value)| match key.strip_prefix(name.as_str())? {
            "" => value.as_bool().or_else(|| value.as_str()?.parse().ok()),
            rest => value_in(value, rest.strip_prefix('.')?),
        })
}
