//! JSON patches of finished resources: those of one policy are all applied, or none of them.

use std::sync::Arc;

use gateway_api::diagnostic::{Diagnostic, FieldPath};
use gateway_api::names::SYSTEM_TRUST_STORE;
use gateway_ir::merge::patch::Allowance;
use gateway_ir::merge::{self};
use gateway_ir::patch::{EnvoyPatchPolicy, JsonPatchConfig, JsonPatchOp, PatchResult};
use serde_json::Value;

use super::message::json::{FieldNaming, from_json, to_named_json};
use super::message::rules;
use super::table::{Resource, ResourceType, XdsResources};

/// Reasons of the condition `Programmed`.
const INVALID: &str = "Invalid";
const RESOURCE_NOT_FOUND: &str = "ResourceNotFound";

/// Applies each policy's patches in turn, and returns a result for each policy that wasn't already rejected.
pub(super) fn apply(policies: &[EnvoyPatchPolicy], table: &mut XdsResources) -> Vec<PatchResult> {
    let mut all = Vec::new();
    for EnvoyPatchPolicy { status, json_patches } in policies.iter().filter(|policy| !policy.status.is_refused()) {
        // The clone shares all unchanged resources.
        let mut changed = table.clone();
        let mut allowance = Allowance::FLEET;
        let result = json_patches.iter().enumerate().try_for_each(|(index, patch)| {
            apply_one(patch, &mut changed, &mut allowance)
                .map_err(|fault| fault.within_item("jsonPatches", index).within("spec"))
        });
        if result.is_ok() {
            *table = changed;
        }
        all.push(PatchResult {
            name: status.name.clone(),
            namespace: status.namespace.clone(),
            fault: result.err(),
        });
    }
    all
}

fn apply_one(patch: &JsonPatchConfig, table: &mut XdsResources, allowance: &mut Allowance) -> Result<(), Diagnostic> {
    let JsonPatchConfig {
        r#type: url,
        name,
        operation,
    } = patch;
    let fault = |field: &'static str, message: String| Diagnostic::new(FieldPath::field(field), INVALID, message);
    let kind = ResourceType::from_type_url(url)
        .ok_or_else(|| fault("type", format!("{url:?} is not a supported xDS resource type")))?;
    if let Some(wrong) = operation.validate() {
        return Err(wrong.within("operation"));
    }
    let is_reserved = |name: &str| kind == ResourceType::Secret && name == SYSTEM_TRUST_STORE;
    let is_new = operation.op == JsonPatchOp::Add && operation.is_path_empty() && operation.is_json_path_empty();
    let mut json = match &operation.value {
        Some(value) if is_new => value.clone(),
        _ => {
            let found = table.of(kind).get(name).ok_or_else(|| {
                let message = format!("the xDS configuration has no {} {name:?}", kind.label());
                Diagnostic::new(FieldPath::field("name"), RESOURCE_NOT_FOUND, message)
            })?;
            if is_reserved(name) {
                return Err(fault(
                    "name",
                    format!("{name} is reserved for the shared system CA bundle and can't be patched"),
                ));
            }
            let mut json =
                to_named_json(kind, found, FieldNaming::Proto).map_err(|error| fault("name", error.message))?;
            merge::patch::apply_one(&mut json, operation, allowance).map_err(|wrong| wrong.within("operation"))?;
            json
        }
    };
    limit_wait_for_missing_secrets(&mut json, table);
    let resource: Resource = from_json(kind, &json).map_err(|error| fault("operation", error.message))?;
    if let Some(wrong) = rules::violation(kind.message(), &resource.body) {
        return Err(fault(
            "operation",
            format!("Envoy does not accept the {}, whose {wrong}", kind.label()),
        ));
    }
    if is_reserved(&resource.name) {
        let message = format!("the name {} is reserved for the shared system CA bundle", resource.name);
        return Err(fault("operation", message));
    }
    let resources = table.of_mut(kind);
    if !is_new && *resource.name != **name {
        resources.remove(name);
    }
    resources.insert(Arc::new(resource));
    Ok(())
}

/// Gives each reference in `json` to a secret that `table` lacks Envoy's default wait of 15 s. An unlimited wait would
/// keep a starting proxy from opening any port. Afterwards, what needs the secret fails closed.
fn limit_wait_for_missing_secrets(json: &mut Value, table: &XdsResources) {
    match json {
        Value::Object(fields) => {
            let name = fields.get("name").and_then(Value::as_str);
            if name.is_some_and(|name| table.of(ResourceType::Secret).get(name).is_none())
                && let Some(Value::Object(source)) = fields.get_mut("sds_config")
                && source.contains_key("ads")
                && source
                    .get("initial_fetch_timeout")
                    .is_some_and(|timeout| timeout == "0s")
            {
                source.shift_remove("initial_fetch_timeout");
            }
            fields
                .values_mut()
                .for_each(|field| limit_wait_for_missing_secrets(field, table));
        }
        Value::Array(items) => items
            .iter_mut()
            .for_each(|item| limit_wait_for_missing_secrets(item, table)),
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => {}
    }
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
            .map(|it| (it.name, it.fault.map(|fault| (fault.path.to_string(), fault.reason))))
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
