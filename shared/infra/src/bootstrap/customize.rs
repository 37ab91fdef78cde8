//! Applies a fleet's bootstrap overrides.

use gateway_api::diagnostic::{Diagnostic, FieldPath};
use gateway_api::envoy_proxy::bootstrap::{BootstrapType, ProxyBootstrap};
use gateway_documents::yaml;
use gateway_ir::patch::JsonPatchOperation;
use serde_json::Value;

use super::{merge, to_yaml};

/// The reason of every error found here.
const INVALID: &str = "Invalid";

/// The bootstrap text after applying the overrides `overrides` to `document`.
///
/// # Errors
/// When they can't be applied; the path begins at `bootstrap`.
pub fn customized(document: Value, overrides: Option<&ProxyBootstrap>) -> Result<String, Vec<Diagnostic>> {
    let Some(overrides) = overrides else {
        return Ok(to_yaml(&document));
    };
    let changed = apply_overrides(document, overrides);
    changed.map_err(|faults| faults.into_iter().map(|fault| fault.within("bootstrap")).collect())
}

fn apply_overrides(mut document: Value, overrides: &ProxyBootstrap) -> Result<String, Vec<Diagnostic>> {
    let ProxyBootstrap {
        r#type,
        value,
        json_patches,
    } = overrides;
    match r#type.unwrap_or(BootstrapType::Replace) {
        BootstrapType::Replace => match value {
            // Passed to Envoy unchanged.
            Some(text) => Ok(text.clone()),
            None => Err(invalid_value("a value is required to replace the bootstrap".to_owned())),
        },
        BootstrapType::Merge => {
            if let Some(text) = value {
                document = merge_text(&document, text).map_err(invalid_value)?;
            }
            Ok(to_yaml(&document))
        }
        BootstrapType::JsonPatch => {
            let operations: Vec<JsonPatchOperation> = json_patches.iter().map(Into::into).collect();
            gateway_ir::merge::patch::apply(&mut document, &operations, "jsonPatches").map_err(|fault| vec![fault])?;
            Ok(to_yaml(&document))
        }
    }
}

/// `document` with the bootstrap in the YAML `text` merged into it.
fn merge_text(document: &Value, text: &str) -> Result<Value, String> {
    let over = yaml::embedded(text).map_err(|error| match error {
        yaml::Error::Limit(limit) => limit.to_string(),
        yaml::Error::Syntax(error) => format!("invalid YAML: {error}"),
    })?;
    merge::merged(document, &over).map_err(|error| format!("invalid bootstrap: {error}"))
}

fn invalid_value(message: String) -> Vec<Diagnostic> {
    vec![Diagnostic::new(FieldPath::field("value"), INVALID, message)]
}

#[cfg(test)]
mod tests {
    use gateway_documents::reading;
    use serde_json::json;

    use super::super::{BootstrapOptions, bootstrap};
    use super::*;

    fn customized_document(overrides: Value) -> Result<Value, String> {
        let overrides: ProxyBootstrap = reading::read(&overrides).unwrap();
        let document = bootstrap(&BootstrapOptions::in_container("envoy-gateway", "default/eg"));
        match customized(document, Some(&overrides)) {
            Ok(text) => Ok(serde_yaml::from_str(&text).unwrap()),
            Err(faults) => Err(faults.iter().map(ToString::to_string).collect::<Vec<_>>().join("; ")),
        }
    }

    #[test]
    fn bootstrap_merge_appends_lists_and_replaces_durations_and_oneofs() {
        let over = "
admin: {address: {pipe: {path: /tmp/admin}}}
overloadManager: {refresh_interval: 2s}
static_resources: {clusters: [{name: mine, connect_timeout: 1s}]}
no_such_field: 1
";
        let document = customized_document(json!({ "type": "Merge", "value": over })).unwrap();
        let at = |pointer: &str| document.pointer(pointer).cloned().unwrap_or_default();
        assert_eq!(at("/admin/address"), json!({ "pipe": { "path": "/tmp/admin" } }));
        assert_eq!(at("/overload_manager/refresh_interval"), json!("2s"));
        assert_eq!(at("/static_resources/clusters/3/name"), json!("mine"));
        assert_eq!(at("/cluster_manager/local_cluster_name"), json!("default/eg"));
        assert_eq!(at("/static_resources/clusters/4"), Value::Null);
    }

    #[test]
    fn bootstrap_patch_applies_and_invalid_overrides_name_their_field() {
        let patches = json!({ "type": "JSONPatch", "jsonPatches": [
            { "op": "add", "path": "/admin/address/socket_address/port_value", "value": 9901 },
        ] });
        let document = customized_document(patches).unwrap();
        assert_eq!(
            document.pointer("/admin/address/socket_address/port_value"),
            Some(&json!(9901))
        );
        let fault = customized_document(
            json!({ "type": "JSONPatch", "jsonPatches": [{ "op": "remove", "jsonPath": "$.nope" }] }),
        );
        assert!(fault.is_err_and(|fault| fault.starts_with("bootstrap.jsonPatches[0].jsonPath: ")));
        let fault = customized_document(json!({ "type": "Merge", "value": "admin: 1" }));
        assert!(fault.is_err_and(|fault| fault.starts_with("bootstrap.value: invalid bootstrap: ")));
        let fault = customized_document(json!({ "type": "Merge", "value": "[".repeat(1 << 20) }));
        assert!(fault.is_err_and(|fault| fault.contains("brackets")));
        assert!(
            customized_document(json!({}))
                .is_err_and(|fault| fault.starts_with("bootstrap.value: a value is required"))
        );
    }
}
