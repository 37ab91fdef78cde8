//! A fleet's replica count. The EnvoyProxy's value is applied when it changes. In between, external scaling of the
//! Deployment (by hand, KEDA or another autoscaler) is preserved.

use std::sync::Arc;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::ManagedFieldsEntry;
use kube::core::DynamicObject;
use serde_json::{Map, Value};

use super::existing::FIELD_MANAGER;

/// The annotation that records the replica count we last rendered for a Deployment.
pub(super) const ASKED: &str = "gateway.envoyproxy.io/asked-replicas";
/// The path of the replicas field.
pub(super) const FIELD: &str = "spec.replicas";
/// The JSON pointer of the replicas field.
const POINTER: &str = "/spec/replicas";
/// The annotation's value when our own autoscaler sets the count.
const OPEN: &str = "autoscaled";

/// The annotation's value for a rendered Deployment.
fn asked(content: &Value) -> String {
    content.pointer(POINTER).map_or_else(|| OPEN.to_owned(), ToString::to_string)
}

/// Records the replica count of a rendered Deployment among its annotations.
pub(super) fn annotate(content: &mut Value) {
    let asked = asked(content);
    let Some(metadata) = content.get_mut("metadata").and_then(Value::as_object_mut) else { return };
    if let Value::Object(annotations) = metadata.entry("annotations").or_insert_with(|| Value::Object(Map::new())) {
        annotations.insert(ASKED.to_owned(), asked.into());
    }
}

/// The object to apply to an existing Deployment: `content`, but with the live replica count if it was scaled
/// externally and our own count hasn't changed.
pub(super) fn respected(content: &Arc<Value>, there: &DynamicObject) -> Arc<Value> {
    let (Some(asked), Some(now)) = (content.pointer(POINTER), there.data.pointer(POINTER)) else {
        return Arc::clone(content);
    };
    let is_asked = |noted: &String| noted.parse().is_ok_and(|noted: i64| asked.as_i64() == Some(noted));
    let noted = there.metadata.annotations.as_ref().and_then(|annotations| annotations.get(ASKED));
    let somebody_scaled = match noted {
        Some(noted) => is_asked(noted),
        // Created before the annotation existed.
        None => !said_by_us(there),
    };
    if asked == now || !somebody_scaled {
        return Arc::clone(content);
    }
    let mut content = Value::clone(content);
    if let Some(replicas) = content.pointer_mut(POINTER) {
        replicas.clone_from(now);
    }
    Arc::new(content)
}

/// The replica count to hand over to another field manager: only if we own the field and it isn't 1, the default it
/// falls back to without an owner. A count set by an autoscaler is owned by it, and newer than ours.
pub(super) fn to_hand_over(there: &DynamicObject) -> Option<i64> {
    said_by_us(there).then_some(())?;
    there.data.pointer(POINTER).and_then(Value::as_i64).filter(|replicas| *replicas != 1)
}

/// Whether our field manager owns `spec.replicas`.
fn said_by_us(there: &DynamicObject) -> bool {
    let managers = there.metadata.managed_fields.iter().flatten();
    let said = |entry: &ManagedFieldsEntry| {
        let fields = entry.fields_v1.as_ref().map(|fields| &fields.0);
        fields.is_some_and(|fields| fields.pointer("/f:spec/f:replicas").is_some())
    };
    let ours = |entry: &ManagedFieldsEntry| {
        entry.manager.as_deref() == Some(FIELD_MANAGER) && entry.operation.as_deref() == Some("Apply")
    };
    managers.into_iter().any(|entry| ours(entry) && said(entry))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn deployment(replicas: i64, noted: Option<&str>, managers: Value) -> DynamicObject {
        let annotations = noted.map(|noted| json!({ASKED: noted}));
        let metadata = json!({"name": "a", "managedFields": managers, "annotations": annotations});
        serde_json::from_value(json!({"metadata": metadata, "spec": {"replicas": replicas}, "status": {}})).unwrap()
    }

    fn manager(name: &str, operation: &str) -> Value {
        let fields = json!({"f:spec": {"f:replicas": {}}});
        json!({"manager": name, "operation": operation, "fieldsType": "FieldsV1", "fieldsV1": fields})
    }

    #[test]
    fn a_number_of_replicas_is_handed_over_by_whoever_said_it() {
        let ours = json!([manager(FIELD_MANAGER, "Apply")]);
        assert_eq!(to_hand_over(&deployment(5, None, ours.clone())), Some(5));
        assert_eq!(to_hand_over(&deployment(1, None, ours)), None, "it would be one all the same");
        let scaled = json!([manager("kube-controller-manager", "Update")]);
        assert_eq!(to_hand_over(&deployment(12, None, scaled)), None, "an autoscaler's");
    }

    #[test]
    fn who_scales_a_fleet_is_right_until_the_fleet_is_asked_to_have_another_number() {
        let applied = |asked: i64, there: &DynamicObject| {
            let content = respected(&Arc::new(json!({"spec": {"replicas": asked}})), there);
            content.pointer(POINTER).and_then(Value::as_i64)
        };
        let theirs = || json!([manager("kubectl", "Update")]);
        assert_eq!(applied(2, &deployment(12, Some("2"), theirs())), Some(12), "in the middle of a peak");
        assert_eq!(applied(3, &deployment(12, Some("2"), theirs())), Some(3));
        assert_eq!(applied(2, &deployment(12, Some(OPEN), theirs())), Some(2), "our autoscaler was taken away");
        assert_eq!(applied(2, &deployment(12, None, theirs())), Some(12), "taken over from an Envoy Gateway");
        assert_eq!(applied(3, &deployment(2, None, json!([manager(FIELD_MANAGER, "Apply")]))), Some(3));
        assert_eq!((asked(&json!({"spec": {"replicas": 2}})), asked(&json!({}))), ("2".to_owned(), OPEN.to_owned()));
    }

    #[test]
    fn other_annotations_stay() {
        let mut content = json!({"metadata": {"annotations": {"team": "edge"}}, "spec": {"replicas": 2}});
        annotate(&mut content);
        assert_eq!(content["metadata"]["annotations"], json!({"team": "edge", ASKED: "2"}));
    }
}
