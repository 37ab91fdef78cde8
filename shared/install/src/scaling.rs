//! The agent's PodDisruptionBudget and HorizontalPodAutoscaler.

use serde_json::json;

use super::chart::{is_empty, put};
use super::object::{InstallKind, InstallObject, InstallStep};
use super::options::InstallOptions;
use super::{NAME, labels};

/// The PodDisruptionBudget. Unless the values set one, several agents get a budget of one unavailable pod.
pub(super) fn disruption_budget(options: &InstallOptions) -> Option<InstallObject> {
    let values = options.values.resolved();
    let min_available = values.get("podDisruptionBudget.minAvailable");
    let max_unavailable = values.get("podDisruptionBudget.maxUnavailable");

    let mut spec = json!({});
    if min_available.is_null() && max_unavailable.is_null() && options.values.has_multiple_replicas() {
        put(&mut spec, "maxUnavailable", json!(1));
    } else if is_empty(&min_available) && is_empty(&max_unavailable) {
        return None;
    }
    values.copy(
        "podDisruptionBudget",
        &["minAvailable", "maxUnavailable", "unhealthyPodEvictionPolicy"],
        &mut spec,
    );
    put(&mut spec, "selector.matchLabels", labels::selector(options));

    let content = json!({ "metadata": labels::metadata(options, NAME), "spec": spec });
    Some(InstallObject::new(
        InstallStep::Agent,
        InstallKind::PodDisruptionBudget,
        content,
    ))
}

/// The HorizontalPodAutoscaler, if it is enabled.
pub(super) fn autoscaler(options: &InstallOptions) -> Option<InstallObject> {
    if !options.values.has_autoscaler() {
        return None;
    }
    let mut spec = json!({ "scaleTargetRef": { "apiVersion": "apps/v1", "kind": "Deployment", "name": NAME } });
    options
        .values
        .resolved()
        .copy("hpa", &["minReplicas", "maxReplicas", "metrics", "behavior"], &mut spec);
    let content = json!({ "metadata": labels::metadata(options, NAME), "spec": spec });
    Some(InstallObject::new(
        InstallStep::Agent,
        InstallKind::HorizontalPodAutoscaler,
        content,
    ))
}
