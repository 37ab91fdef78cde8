//! Finds the forward authentication scripts of an EnvoyExtensionPolicy, also of one that isn't in effect.

use gateway_api::kubernetes::metadata::ObjectKey;
use gateway_api::raw_object::RawObject;
use gateway_ir::extensions::forward_auth::ForwardAuthScript;
use gateway_resources::Resources;
use serde_json::Value;

/// An entry of `spec.lua` that has the script.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct ForwardAuthEntry<'a> {
    /// Its index.
    pub index: usize,
    /// The ConfigMap with the script; `None` if it is inline.
    pub config_map: Option<ObjectKey>,
    /// The script.
    pub script: ForwardAuthScript<'a>,
}

/// The entries of `policy` that have the script.
pub fn entries<'a>(policy: &'a RawObject, resources: &'a Resources) -> Vec<ForwardAuthEntry<'a>> {
    let Some(Value::Array(scripts)) = policy.spec.get("lua") else {
        return Vec::new();
    };
    let mut found = Vec::new();
    for (index, entry) in scripts.iter().enumerate() {
        let name = entry.pointer("/valueRef/name").and_then(Value::as_str);
        let config_map = name.map(|name| ObjectKey::new(&policy.id.key.namespace, name));
        let code = match &config_map {
            Some(key) => script_in(key, resources),
            None => entry.get("inline").and_then(Value::as_str),
        };
        if let Some(script) = code.and_then(ForwardAuthScript::recognize) {
            found.push(ForwardAuthEntry {
                index,
                config_map,
                script,
            });
        }
    }
    found
}

/// The value of the key `lua`, or else of the first key.
fn script_in<'a>(config_map: &ObjectKey, resources: &'a Resources) -> Option<&'a str> {
    let data = &resources.config_maps().get(config_map)?.data;
    data.get("lua").or_else(|| data.values().next()).map(String::as_str)
}
