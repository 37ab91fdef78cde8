//! JSON patches of finished resources: those of one policy are all applied, or none of them.

use std::sync::Arc;

use gateway_api::diagnostic::{Diagnostic, FieldPath};
use gateway_api::names::SYSTEM_TRUST_STORE;
use gateway_ir::merge;
use gateway_ir::merge::patch::Allowance;
use gateway_ir::patch::{EnvoyPatchPolicy, JsonPatchConfig, JsonPatchOp, PatchResult};
use serde_json::{Map, Value};

use super::message::json::{FieldNaming, from_json, to_named_json};
use super::message::rules;
use super::table::{Resource, ResourceType, XdsResources};

/// Reasons of the condition `Programmed`.
const INVALID: &str = "Invalid";
const RESOURCE_NOT_FOUND: &str = "ResourceNotFound";

/// Applies each policy's patches in turn, and returns a result for each policy that wasn't already rejected.
pub(super) fn apply(policies: &[EnvoyPatchPolicy], table: &mut XdsResources) -> Vec<PatchResult> {
    let mut results = Vec::new();
    for EnvoyPatchPolicy { status, json_patches } in policies {
        if status.is_refused() {
            continue;
        }
        let outcome = apply_all_or_none(json_patches, table);
        results.push(PatchResult {
            name: status.name.clone(),
            namespace: status.namespace.clone(),
            fault: outcome.err(),
        });
    }
    results
}

/// Applies the patches of one policy. If any fails, `table` is unchanged.
fn apply_all_or_none(patches: &[JsonPatchConfig], table: &mut XdsResources) -> Result<(), Diagnostic> {
    // The clone shares all unchanged resources.
    let mut patched = table.clone();
    let mut allowance = Allowance::FLEET;
    for (index, patch) in patches.iter().enumerate() {
        apply_one(patch, &mut patched, &mut allowance)
            .map_err(|fault| fault.within_item("jsonPatches", index).within("spec"))?;
    }
    *table = patched;
    Ok(())
}

fn apply_one(patch: &JsonPatchConfig, table: &mut XdsResources, allowance: &mut Allowance) -> Result<(), Diagnostic> {
    let JsonPatchConfig {
        r#type: url,
        name,
        operation,
    } = patch;
    let Some(kind) = ResourceType::from_type_url(url) else {
        return Err(invalid("type", format!("{url:?} is not a supported xDS resource type")));
    };
    if let Some(wrong) = operation.validate() {
        return Err(wrong.within("operation"));
    }

    let adds_resource = operation.op == JsonPatchOp::Add && operation.is_path_empty() && operation.is_json_path_empty();
    let mut json = match &operation.value {
        Some(value) if adds_resource => value.clone(),
        _ => {
            let mut json = target_json(kind, name, table)?;
            merge::patch::apply_one(&mut json, operation, allowance).map_err(|wrong| wrong.within("operation"))?;
            json
        }
    };
    limit_wait_for_missing_secrets(&mut json, table);
    let resource = validated_resource(kind, &json)?;

    let resources = table.of_mut(kind);
    let is_renamed = !adds_resource && *resource.name != **name;
    if is_renamed {
        resources.remove(name);
    }
    resources.insert(Arc::new(resource));
    Ok(())
}

/// The resource that a patch changes, as JSON.
fn target_json(kind: ResourceType, name: &str, table: &XdsResources) -> Result<Value, Diagnostic> {
    let Some(resource) = table.of(kind).get(name) else {
        let message = format!("the xDS configuration has no {} {name:?}", kind.label());
        return Err(Diagnostic::new(FieldPath::field("name"), RESOURCE_NOT_FOUND, message));
    };
    if is_reserved(kind, name) {
        let message = format!("{name} is reserved for the shared system CA bundle and can't be patched");
        return Err(invalid("name", message));
    }
    to_named_json(kind, resource, FieldNaming::Proto).map_err(|error| invalid("name", error.message))
}

/// Encodes the result of a patch, and checks that it can be served.
fn validated_resource(kind: ResourceType, json: &Value) -> Result<Resource, Diagnostic> {
    let resource = from_json(kind, json).map_err(|error| invalid("operation", error.message))?;
    if let Some(wrong) = rules::violation(kind.message(), &resource.body) {
        let message = format!("Envoy does not accept the {}, whose {wrong}", kind.label());
        return Err(invalid("operation", message));
    }
    if is_reserved(kind, &resource.name) {
        let message = format!("the name {} is reserved for the shared system CA bundle", resource.name);
        return Err(invalid("operation", message));
    }
    Ok(resource)
}

fn is_reserved(kind: ResourceType, name: &str) -> bool {
    kind == ResourceType::Secret && name == SYSTEM_TRUST_STORE
}

/// An error in this field of a patch.
fn invalid(field: &'static str, message: String) -> Diagnostic {
    Diagnostic::new(FieldPath::field(field), INVALID, message)
}

/// Gives each reference in `json` to a secret that `table` lacks Envoy's default wait of 15 s. An unlimited wait would
/// keep a starting proxy from opening any port. Afterwards, what needs the secret fails closed.
fn limit_wait_for_missing_secrets(json: &mut Value, table: &XdsResources) {
    match json {
        Value::Object(fields) => {
            let name = fields.get("name").and_then(Value::as_str);
            if name.is_some_and(|name| table.of(ResourceType::Secret).get(name).is_none())
                && let Some(Value::Object(source)) = fields.get_mut("sds_config")
                && is_ads_with_unlimited_wait(source)
            {
                source.shift_remove("initial_fetch_timeout");
            }
            for field in fields.values_mut() {
                limit_wait_for_missing_secrets(field, table);
            }
        }
        Value::Array(items) => {
            for item in items {
                limit_wait_for_missing_secrets(item, table);
            }
        }
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => {}
    }
}

fn is_ads_with_unlimited_wait(config_source: &Map<String, Value>) -> bool {
    let timeout = config_source.get("initial_fetch_timeout");
    config_source.contains_key("ads") && timeout.is_some_and(|timeout| timeout == "0s")
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn policy(name: &str, patches: &[(&str, Value)]) -> EnvoyPatchPolicy {
        let patch = |(name, operation): &(&str, Value)| json!({"type": ResourceType::Cluster.type_url(), "name": name, "operation": operation});
        let patches: Vec<Value> = patches.iter().map(patch).collect();
        serde_json::from_value(json!({"name": name, "namespace": "infra", "jsonPatches": patches})).unwrap()
    }

    #[test]
    fn all_patches_of_a_policy_are_applied_or_none() {
        let cluster = |json: &Value| Arc::new(from_json(ResourceType::Cluster, json).unwrap());
        let mut table = XdsResources::default();
        table
            .of_mut(ResourceType::Cluster)
            .insert(cluster(&json!({"name": "a"})));
        let add = |path: &str, value: Value| json!({"op": "add", "path": path, "value": value});
        let policies = [
            policy(
                "half",
                &[
                    ("a", add("/connect_timeout", json!("1s"))),
                    ("b", add("/connect_timeout", json!("1s"))),
                ],
            ),
            policy("unknown", &[("a", add("/there_is_none", json!(1)))]),
            policy("new", &[("c", add("", json!({"name": "c", "type": "STATIC"})))]),
            policy(
                "whole",
                &[
                    ("a", add("/alt_stat_name", json!("x"))),
                    ("c", add("/alt_stat_name", json!("y"))),
                ],
            ),
        ];
        let results: Vec<_> = apply(&policies, &mut table)
            .into_iter()
            .map(|result| {
                (
                    result.name,
                    result.fault.map(|fault| (fault.path.to_string(), fault.reason)),
                )
            })
            .collect();
        let fault = |path: &str, reason| Some((path.to_owned(), reason));
        let wanted = [
            ("half", fault("spec.jsonPatches[1].name", "ResourceNotFound")),
            ("unknown", fault("spec.jsonPatches[0].operation", "Invalid")),
            ("new", None),
            ("whole", None),
        ];
        assert_eq!(results, wanted.map(|(name, fault)| (name.to_owned(), fault)));
        let clusters: Vec<_> = table.of(ResourceType::Cluster).iter().cloned().collect();
        let c = json!({"name": "c", "type": "STATIC", "altStatName": "y"});
        assert_eq!(
            clusters,
            [cluster(&json!({"name": "a", "altStatName": "x"})), cluster(&c)]
        );
    }
}
