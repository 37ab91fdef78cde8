//! Strategic merge patches: a JSON merge in which some lists are merged item by item, by a merge key.
//!
//! The rules are those of `k8s.io/apimachinery/pkg/util/strategicpatch`. The merge keys come from the `patchStrategy`
//! and `patchMergeKey` tags of the Kubernetes types, and are copied here as data.

use serde_json::{Map, Value};

/// The merge rules of an object's fields. A field without a rule is merged if it's an object, replaced if it's a list.
#[derive(Debug)]
pub struct Shape(&'static [(&'static str, MergeRule)]);

/// How one field is merged.
#[derive(Debug)]
enum MergeRule {
    /// An object whose fields have rules of their own.
    Object(&'static Shape),
    /// A list whose items are matched by a merge key.
    Items(&'static str, &'static Shape),
    /// A list of scalars; new values are added.
    Set,
    /// Replaced as a whole, although it's an object.
    Replace,
    /// An embedded patch, which keeps its directives and nulls. Two of them are combined by a JSON merge.
    Patch,
}

static PLAIN: Shape = Shape(&[]);
static METADATA: Shape = Shape(&[
    ("finalizers", MergeRule::Set),
    ("ownerReferences", MergeRule::Items("uid", &PLAIN)),
]);
static CONTAINER: Shape = Shape(&[
    ("env", MergeRule::Items("name", &PLAIN)),
    ("ports", MergeRule::Items("containerPort", &PLAIN)),
    ("volumeDevices", MergeRule::Items("devicePath", &PLAIN)),
    ("volumeMounts", MergeRule::Items("mountPath", &PLAIN)),
]);
static POD: Shape = Shape(&[
    ("containers", MergeRule::Items("name", &CONTAINER)),
    ("ephemeralContainers", MergeRule::Items("name", &CONTAINER)),
    ("hostAliases", MergeRule::Items("ip", &PLAIN)),
    ("imagePullSecrets", MergeRule::Items("name", &PLAIN)),
    ("initContainers", MergeRule::Items("name", &CONTAINER)),
    ("resourceClaims", MergeRule::Items("name", &PLAIN)),
    ("schedulingGates", MergeRule::Items("name", &PLAIN)),
    ("topologySpreadConstraints", MergeRule::Items("topologyKey", &PLAIN)),
    ("volumes", MergeRule::Items("name", &PLAIN)),
]);
static TEMPLATE: Shape = Shape(&[
    ("metadata", MergeRule::Object(&METADATA)),
    ("spec", MergeRule::Object(&POD)),
]);
static WORKLOAD_SPEC: Shape = Shape(&[("template", MergeRule::Object(&TEMPLATE))]);
static SERVICE_SPEC: Shape = Shape(&[("ports", MergeRule::Items("port", &PLAIN))]);
static BUDGET_SPEC: Shape = Shape(&[("selector", MergeRule::Replace)]);

/// Deployments and DaemonSets.
pub static WORKLOAD: Shape = Shape(&[
    ("metadata", MergeRule::Object(&METADATA)),
    ("spec", MergeRule::Object(&WORKLOAD_SPEC)),
]);
/// Services.
pub static SERVICE: Shape = Shape(&[
    ("metadata", MergeRule::Object(&METADATA)),
    ("spec", MergeRule::Object(&SERVICE_SPEC)),
]);
/// HorizontalPodAutoscalers.
pub static AUTOSCALER: Shape = Shape(&[("metadata", MergeRule::Object(&METADATA))]);
/// PodDisruptionBudgets.
pub static DISRUPTION_BUDGET: Shape = Shape(&[
    ("metadata", MergeRule::Object(&METADATA)),
    ("spec", MergeRule::Object(&BUDGET_SPEC)),
]);

static PATCH: Shape = Shape(&[("value", MergeRule::Patch)]);
/// The settings of one object of a fleet; each kind has some of these fields.
static FLEET_OBJECT: Shape = Shape(&[
    ("container", MergeRule::Object(&CONTAINER)),
    ("initContainers", MergeRule::Items("name", &CONTAINER)),
    ("patch", MergeRule::Object(&PATCH)),
    ("pod", MergeRule::Object(&POD)),
]);
static FLEET: Shape = Shape(&[
    ("envoyDaemonSet", MergeRule::Object(&FLEET_OBJECT)),
    ("envoyDeployment", MergeRule::Object(&FLEET_OBJECT)),
    ("envoyHpa", MergeRule::Object(&FLEET_OBJECT)),
    ("envoyPDB", MergeRule::Object(&FLEET_OBJECT)),
    ("envoyService", MergeRule::Object(&FLEET_OBJECT)),
]);
static PROVIDER: Shape = Shape(&[("kubernetes", MergeRule::Object(&FLEET))]);
static ENVOY_PROXY_SPEC: Shape = Shape(&[("provider", MergeRule::Object(&PROVIDER))]);
/// EnvoyProxies.
pub static ENVOY_PROXY: Shape = Shape(&[("spec", MergeRule::Object(&ENVOY_PROXY_SPEC))]);

static EXT_AUTH: Shape = Shape(&[("contextExtensions", MergeRule::Items("name", &PLAIN))]);
/// The specs of policies.
pub static POLICY: Shape = Shape(&[
    ("compression", MergeRule::Items("type", &PLAIN)),
    ("compressor", MergeRule::Items("type", &PLAIN)),
    ("extAuth", MergeRule::Object(&EXT_AUTH)),
    ("httpUpgrade", MergeRule::Items("type", &PLAIN)),
]);

const DIRECTIVE: &str = "$patch";
const RETAIN_KEYS: &str = "$retainKeys";
const DELETE_FROM: &str = "$deleteFromPrimitiveList/";
const ORDER_OF: &str = "$setElementOrder/";

impl Shape {
    fn field(&self, name: &str) -> Option<&MergeRule> {
        self.0.iter().find(|(field, _)| *field == name).map(|(_, rule)| rule)
    }
}

/// Merges `patch` into `object`.
///
/// # Errors
/// A message, when a directive is unknown or an item lacks its merge key.
pub(super) fn merge(object: &mut Map<String, Value>, patch: &Map<String, Value>, shape: &Shape) -> Result<(), String> {
    if let Some(directive) = patch.get(DIRECTIVE) {
        match directive.as_str() {
            Some("merge") => {}
            Some("replace") => {
                object.clear();
                object.extend(fields_without_directives(patch));
                return Ok(());
            }
            Some("delete") => {
                object.clear();
                return Ok(());
            }
            _ => return Err(format!("{DIRECTIVE} must be merge, replace or delete")),
        }
    }

    if let Some(names) = patch.get(RETAIN_KEYS) {
        let Value::Array(names) = names else {
            return Err(format!("{RETAIN_KEYS} must be a list of field names"));
        };
        object.retain(|name, _| names.iter().any(|kept| kept.as_str() == Some(name)));
    }

    for (name, value) in patch {
        if let Some(list) = name.strip_prefix(DELETE_FROM) {
            let deleted = value.as_array().ok_or_else(|| format!("{name} must be a list"))?;
            if let Some(Value::Array(items)) = object.get_mut(list) {
                items.retain(|item| !deleted.contains(item));
            }
        } else if !name.starts_with('$') {
            let order = patch.get(&format!("{ORDER_OF}{name}")).and_then(Value::as_array);
            merge_field(object, name, value, shape.field(name), order).map_err(|fault| format!("{name}: {fault}"))?;
        }
    }
    Ok(())
}

/// Merges `patch` into the field `name` of `object`. `order` is the order that the patch sets for a list.
fn merge_field(
    object: &mut Map<String, Value>,
    name: &str,
    patch: &Value,
    rule: Option<&MergeRule>,
    order: Option<&Vec<Value>>,
) -> Result<(), String> {
    if patch.is_null() {
        object.remove(name);
        return Ok(());
    }
    if patch.is_object()
        && matches!(rule, Some(MergeRule::Object(_)))
        && !object.get(name).is_some_and(Value::is_object)
    {
        // Its fields have their own rules, which apply even if the object didn't exist before.
        object.insert(name.to_owned(), Value::Object(Map::new()));
    }

    match (object.get_mut(name), patch, rule) {
        (Some(Value::Object(current)), Value::Object(patch), Some(MergeRule::Object(shape))) => {
            merge(current, patch, shape)?;
        }
        (Some(Value::Object(current)), Value::Object(patch), None) => merge(current, patch, &PLAIN)?,
        (Some(Value::Array(current)), Value::Array(patch), Some(MergeRule::Items(key, shape))) => {
            merge_items(current, patch, key, shape, order)?;
        }
        (Some(Value::Array(current)), Value::Array(patch), Some(MergeRule::Set)) => merge_set(current, patch, order),
        (Some(current @ Value::Object(_)), _, Some(MergeRule::Patch)) => json_patch::merge(current, patch),
        (_, _, Some(MergeRule::Patch)) => {
            object.insert(name.to_owned(), patch.clone());
        }
        _ => {
            object.insert(name.to_owned(), without_directives(patch));
        }
    }
    Ok(())
}

/// Adds the values of `patch` that a list of scalars lacks.
fn merge_set(current: &mut Vec<Value>, patch: &[Value], order: Option<&Vec<Value>>) {
    let before = current.clone();
    current.extend(patch.iter().filter(|value| !before.contains(value)).cloned());
    order_items(current, &before, order.map_or(patch, Vec::as_slice), Value::eq);
}

/// Merges a list item by item.
fn merge_items(
    current: &mut Vec<Value>,
    patch: &[Value],
    key: &str,
    shape: &Shape,
    order: Option<&Vec<Value>>,
) -> Result<(), String> {
    // An item with only this directive applies to the whole list.
    if patch.iter().any(|item| has_directive(item, "replace")) {
        let kept = patch.iter().filter(|item| !has_directive(item, "replace"));
        *current = kept.map(without_directives).collect();
        return Ok(());
    }

    let before = current.clone();
    let has_same_key = |item: &Value, other: &Value| item.get(key).is_some() && item.get(key) == other.get(key);
    for item in patch {
        let Value::Object(fields) = item else {
            return Err("its items must be objects".to_owned());
        };
        if !fields.contains_key(key) {
            return Err(format!(
                "an item has no {key}, which is the merge key of this list; add it"
            ));
        }
        if has_directive(item, "delete") {
            current.retain(|known| !has_same_key(known, item));
            continue;
        }
        match current.iter_mut().find(|known| has_same_key(known, item)) {
            Some(Value::Object(known)) => merge(known, fields, shape)?,
            _ => current.push(without_directives(item)),
        }
    }

    order_items(current, &before, order.map_or(patch, Vec::as_slice), has_same_key);
    Ok(())
}

fn has_directive(item: &Value, directive: &str) -> bool {
    item.get(DIRECTIVE).and_then(Value::as_str) == Some(directive)
}

/// Puts a merged list in order: items of the patch in the order of the patch, the others as they were; an item the
/// patch didn't name goes before the first one it preceded, and items that are new come as early as they can.
fn order_items(merged: &mut Vec<Value>, before: &[Value], patch: &[Value], same: impl Fn(&Value, &Value) -> bool) {
    let position = |list: &[Value], item: &Value| list.iter().position(|known| same(known, item));
    let preceded = |first: &Value, second: &Value| match (position(before, first), position(before, second)) {
        (Some(first), Some(second)) => first < second,
        _ => false,
    };

    let (mut patched, mut untouched): (Vec<Value>, Vec<Value>) =
        merged.drain(..).partition(|item| position(patch, item).is_some());
    patched.sort_by_key(|item| position(patch, item));
    untouched.sort_by_key(|item| position(before, item));

    let mut untouched = untouched.into_iter().peekable();
    for item in patched {
        while let Some(earlier) = untouched.next_if(|other| preceded(other, &item)) {
            merged.push(earlier);
        }
        merged.push(item);
    }
    merged.extend(untouched);
}

/// A new value from a patch, without nulls and directives.
fn without_directives(value: &Value) -> Value {
    match value {
        Value::Object(fields) => Value::Object(fields_without_directives(fields).collect()),
        Value::Array(items) => {
            let stays = |item: &&Value| item.get(DIRECTIVE).is_none_or(|directive| directive == "merge");
            Value::Array(items.iter().filter(stays).map(without_directives).collect())
        }
        other => other.clone(),
    }
}

fn fields_without_directives(fields: &Map<String, Value>) -> impl Iterator<Item = (String, Value)> {
    fields
        .iter()
        .filter(|(name, value)| !value.is_null() && !name.starts_with('$'))
        .map(|(name, value)| (name.clone(), without_directives(value)))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn merged(object: Value, patch: Value, shape: &Shape) -> Result<Value, String> {
        let Value::Object(mut object) = object else {
            return Err("two objects are wanted".to_owned());
        };
        let Value::Object(patch) = patch else {
            return Err("two objects are wanted".to_owned());
        };
        merge(&mut object, &patch, shape)?;
        Ok(Value::Object(object))
    }

    #[test]
    fn containers_are_merged_by_name_and_new_ones_come_first() {
        let object = json!({ "containers": [
            { "name": "envoy", "env": [{ "name": "A", "value": "1" }], "args": ["x"] },
            { "name": "shutdown-manager" },
        ] });
        let patch = json!({ "containers": [
            { "name": "sidecar" },
            { "name": "envoy", "args": ["y"], "env": [{ "name": "B", "value": "2" }, { "name": "A", "$patch": "delete" }] },
        ] });
        let want = json!({ "containers": [
            { "name": "sidecar" },
            { "name": "envoy", "env": [{ "name": "B", "value": "2" }], "args": ["y"] },
            { "name": "shutdown-manager" },
        ] });
        assert_eq!(merged(object, patch, &POD), Ok(want));
    }

    #[test]
    fn patching_one_list_item_keeps_the_order_of_the_list() {
        let object = json!({ "volumes": [{ "name": "a" }, { "name": "b" }, { "name": "c" }] });
        let patch = json!({ "volumes": [{ "name": "b", "emptyDir": {} }] });
        let want = json!({ "volumes": [{ "name": "a" }, { "name": "b", "emptyDir": {} }, { "name": "c" }] });
        assert_eq!(merged(object, patch, &POD), Ok(want));
    }

    #[test]
    fn directives_replace_delete_and_retain() {
        let replaced = merged(
            json!({ "a": { "b": 1 } }),
            json!({ "a": { "$patch": "replace", "c": 2 } }),
            &PLAIN,
        );
        assert_eq!(replaced, Ok(json!({ "a": { "c": 2 } })));
        let deleted = merged(
            json!({ "a": { "b": 1 }, "d": 1 }),
            json!({ "a": null, "x": null }),
            &PLAIN,
        );
        assert_eq!(deleted, Ok(json!({ "d": 1 })));
        let retained = merged(
            json!({ "a": 1, "b": 2 }),
            json!({ "$retainKeys": ["b"], "b": 3 }),
            &PLAIN,
        );
        assert_eq!(retained, Ok(json!({ "b": 3 })));
        let list = merged(
            json!({ "ports": [{ "port": 1 }, { "port": 2 }] }),
            json!({ "ports": [{ "$patch": "replace" }, { "port": 3 }] }),
            &SERVICE_SPEC,
        );
        assert_eq!(list, Ok(json!({ "ports": [{ "port": 3 }] })));
        let primitives = merged(
            json!({ "finalizers": ["a", "b"] }),
            json!({ "$deleteFromPrimitiveList/finalizers": ["a"], "finalizers": ["c"] }),
            &METADATA,
        );
        assert_eq!(primitives, Ok(json!({ "finalizers": ["c", "b"] })));
        assert!(merged(json!({}), json!({ "$patch": "explode" }), &PLAIN).is_err());
    }

    #[test]
    fn list_item_without_merge_key_is_rejected_with_its_path() {
        let fault = merged(
            json!({ "spec": { "template": { "spec": { "containers": [{ "name": "envoy" }] } } } }),
            json!({ "spec": { "template": { "spec": { "containers": [{ "image": "x" }] } } } }),
            &WORKLOAD,
        );
        assert!(fault.is_err_and(|fault| fault.starts_with("spec: template: spec: containers: an item has no name")));
    }

    #[test]
    fn pod_disruption_budget_selector_is_replaced_not_merged() {
        let object = json!({ "spec": { "selector": { "matchLabels": { "a": "b" } } } });
        let patch = json!({ "spec": { "selector": { "matchLabels": { "c": "d" } } } });
        assert_eq!(merged(object, patch.clone(), &DISRUPTION_BUDGET), Ok(patch));
    }

    #[test]
    fn directives_for_an_absent_list_do_not_become_items() {
        let items = json!([{"name": "gone", "$patch": "delete"}, {"$patch": "replace"}, {"name": "new"}]);
        let pod = merged(json!({}), json!({"initContainers": items}), &POD);
        assert_eq!(pod, Ok(json!({"initContainers": [{"name": "new"}]})));
    }
}
