//! A fleet's replica count. The EnvoyProxy's value is applied when it changes. In between, external scaling of the
//! Deployment (by hand, KEDA or another autoscaler) is preserved.

use std::sync::Arc;

use kube::core::DynamicObject;
use serde_json::{Map, Value};

use super::live_objects::owns_field;

/// The annotation that records the replica count we last rendered for a Deployment.
pub(super) const REPLICAS_ANNOTATION: &str = "gateway.envoyproxy.io/asked-replicas";
/// The path of the replicas field.
pub(super) const FIELD: &str = "spec.replicas";
/// The JSON pointer of the replicas field.
const POINTER: &str = "/spec/replicas";
/// The annotation's value when our own autoscaler sets the count.
const AUTOSCALED: &str = "autoscaled";

/// The annotation's value for a rendered Deployment.
fn annotation_value(content: &Value) -> String {
    content
        .pointer(POINTER)
        .map_or_else(|| AUTOSCALED.to_owned(), ToString::to_string)
}

/// Records the replica count of a rendered Deployment among its annotations.
pub(super) fn annotate(content: &mut Value) {
    let asked = annotation_value(content);
    let Some(metadata) = content.get_mut("metadata").and_then(Value::as_object_mut) else {
        return;
    };
    if let Value::Object(annotations) = metadata
        .entry("annotations")
        .or_insert_with(|| Value::Object(Map::new()))
    {
        annotations.insert(REPLICAS_ANNOTATION.to_owned(), asked.into());
    }
}

/// The object to apply to an existing Deployment: `content`, but with the live replica count if it was scaled
/// externally and our own count hasn't changed.
pub(super) fn preserve_external_scale(content: &Arc<Value>, live: &DynamicObject) -> Arc<Value> {
    let (Some(asked), Some(current)) = (content.pointer(POINTER), live.data.pointer(POINTER)) else {
        return Arc::clone(content);
    };
    if asked == current || !is_scaled_externally(live, asked) {
        return Arc::clone(content);
    }

    let mut content = Value::clone(content);
    if let Some(replicas) = content.pointer_mut(POINTER) {
        replicas.clone_from(current);
    }
    Arc::new(content)
}

/// Whether another client caused the difference between the live count and the `asked` one: we asked for the same
/// count at the last apply.
fn is_scaled_externally(live: &DynamicObject, asked: &Value) -> bool {
    let annotations = live.metadata.annotations.as_ref();
    let Some(last_asked) = annotations.and_then(|annotations| annotations.get(REPLICAS_ANNOTATION)) else {
        // Created before the annotation existed.
        return !owns_replicas(live);
    };
    // The annotation is no number if our own autoscaler set the count.
    last_asked.parse().is_ok_and(|count: i64| asked.as_i64() == Some(count))
}

/// The replica count to hand over to another field manager: only if we own the field and it isn't 1, the default it
/// falls back to without an owner. A count set by an autoscaler is owned by it, and newer than ours.
pub(super) fn to_hand_over(live: &DynamicObject) -> Option<i64> {
    if !owns_replicas(live) {
        return None;
    }
    live.data
        .pointer(POINTER)
        .and_then(Value::as_i64)
        .filter(|replicas| *replicas != 1)
}

/// Whether our field manager owns `spec.replicas`.
fn owns_replicas(live: &DynamicObject) -> bool {
    owns_field(live, "/f:spec/f:replicas")
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::kube::live_objects::FIELD_MANAGER;

    fn deployment(replicas: i64, noted: Option<&str>, managers: Value) -> DynamicObject {
        let annotations = noted.map(|noted| json!({REPLICAS_ANNOTATION: noted}));
        let metadata = json!({"name": "a", "managedFields": managers, "annotations": annotations});
        serde_json::from_value(json!({"metadata": metadata, "spec": {"replicas": replicas}, "status": {}})).unwrap()
    }

    fn manager(name: &str, operation: &str) -> Value {
        let fields = json!({"f:spec": {"f:replicas": {}}});
        json!({"manager": name, "operation": operation, "fieldsType": "FieldsV1", "fieldsV1": fields})
    }

    #[test]
    fn replicas_are_handed_over_only_if_we_own_a_non_default_count() {
        let ours = json!([manager(FIELD_MANAGER, "Apply")]);
        assert_eq!(to_hand_over(&deployment(5, None, ours.clone())), Some(5));
        assert_eq!(
            to_hand_over(&deployment(1, None, ours)),
            None,
            "it would be one all the same"
        );
        let scaled = json!([manager("kube-controller-manager", "Update")]);
        assert_eq!(to_hand_over(&deployment(12, None, scaled)), None, "an autoscaler's");
    }

    #[test]
    fn external_scaling_is_kept_until_the_configured_count_changes() {
        let applied = |asked: i64, live: &DynamicObject| {
            let content = preserve_external_scale(&Arc::new(json!({"spec": {"replicas": asked}})), live);
            content.pointer(POINTER).and_then(Value::as_i64)
        };
        let theirs = || json!([manager("kubectl", "Update")]);
        assert_eq!(
            applied(2, &deployment(12, Some("2"), theirs())),
            Some(12),
            "in the middle of a peak"
        );
        assert_eq!(applied(3, &deployment(12, Some("2"), theirs())), Some(3));
        assert_eq!(
            applied(2, &deployment(12, Some(AUTOSCALED), theirs())),
            Some(2),
            "our autoscaler was taken away"
        );
        assert_eq!(
            applied(2, &deployment(12, None, theirs())),
            Some(12),
            "taken over from an Envoy Gateway"
        );
        assert_eq!(
            applied(3, &deployment(2, None, json!([manager(FIELD_MANAGER, "Apply")]))),
            Some(3)
        );
        assert_eq!(
            (
                annotation_value(&json!({"spec": {"replicas": 2}})),
                annotation_value(&json!({}))
            ),
            ("2".to_owned(), AUTOSCALED.to_owned())
        );
    }

    #[test]
    fn replicas_annotation_keeps_other_annotations() {
        let mut content = json!({"metadata": {"annotations": {"team": "edge"}}, "spec": {"replicas": 2}});
        annotate(&mut content);
        assert_eq!(
            content["metadata"]["annotations"],
            json!({"team": "edge", REPLICAS_ANNOTATION: "2"})
        );
    }
}
