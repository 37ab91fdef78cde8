//! The objects of an installation: their kinds, their keys, and what their labels say about who made them.

use gateway_api::envoy_gateway::behavior::Behavior;
use gateway_documents::pointer::{items_at, optional_string_at};
use gateway_install::{CONFIG_KEY, InstallKind, InstallObject, MANAGED_BY, MANAGER, VERSION};
use serde_json::Value;

use super::version::{Version, version};

/// The label selector of the control plane's Deployment and pods.
pub const CONTROL_PLANE_SELECTOR: &str = "control-plane=envoy-gateway";

/// The name of the API's port in the agent's Service.
pub const API_PORT_NAME: &str = "api";

/// The Lease of the leader.
pub const LEASE: &str = "5b9825d2.gateway.envoyproxy.io";

/// The Gateway API's experimental group.
pub const GATEWAY_API_EXPERIMENTAL: &str = "gateway.networking.x-k8s.io";

/// The kinds that are created besides CRDs, GatewayClasses and the namespace, in deletion order: the webhook that calls
/// the agent and its autoscaler, then the agent, so that it stops writing, then the rest.
pub const KINDS: &[InstallKind] = &[
    InstallKind::MutatingWebhookConfiguration,
    InstallKind::HorizontalPodAutoscaler,
    InstallKind::Deployment,
    InstallKind::PodMonitor,
    InstallKind::PodDisruptionBudget,
    InstallKind::Service,
    InstallKind::Job,
    InstallKind::NetworkPolicy,
    InstallKind::RoleBinding,
    InstallKind::Role,
    InstallKind::ClusterRoleBinding,
    InstallKind::ClusterRole,
    InstallKind::ServiceAccount,
    InstallKind::ConfigMap,
];

/// The kinds that make up proxies, in deletion order.
pub const FLEET_KINDS: &[InstallKind] = &[
    InstallKind::PodDisruptionBudget,
    InstallKind::HorizontalPodAutoscaler,
    InstallKind::Service,
    InstallKind::Deployment,
    InstallKind::DaemonSet,
    InstallKind::ConfigMap,
    InstallKind::ServiceAccount,
];

/// Kind, namespace and name.
pub type Key = (InstallKind, Option<String>, String);

/// The key of an object.
pub fn key(object: &InstallObject) -> Key {
    (object.kind, object.namespace.clone(), object.name.clone())
}

/// The key of an object of this kind in the cluster.
pub fn key_of(kind: InstallKind, value: &Value) -> Key {
    let namespace = optional_string_at(value, "/metadata/namespace").map(str::to_owned);
    let name = optional_string_at(value, "/metadata/name").unwrap_or_default();
    (kind, namespace, name.to_owned())
}

/// The value of an object's label.
pub(super) fn label<'v>(object: &'v Value, name: &str) -> Option<&'v str> {
    object.pointer("/metadata/labels")?.get(name)?.as_str()
}

/// The value of an object's annotation.
pub(super) fn annotation<'v>(object: &'v Value, name: &str) -> Option<&'v str> {
    object.pointer("/metadata/annotations")?.get(name)?.as_str()
}

/// Whether an object's status has this condition, and it is true.
pub(super) fn is_condition_true(object: &Value, condition_type: &str) -> bool {
    items_at(object, "/status/conditions").iter().any(|condition| {
        optional_string_at(condition, "/type") == Some(condition_type)
            && optional_string_at(condition, "/status") == Some("True")
    })
}

/// The image of a Deployment's first container.
pub(super) fn first_image(deployment: &Value) -> Option<&str> {
    optional_string_at(deployment, "/spec/template/spec/containers/0/image")
}

/// `gateway` and `v1.9.0` for `docker.io/envoyproxy/gateway:v1.9.0`.
pub(super) fn image_name_and_tag(image: &str) -> (&str, Option<&str>) {
    let without_digest = image.split('@').next().unwrap_or_default();
    let last_segment = without_digest.rsplit('/').next().unwrap_or_default();
    match last_segment.split_once(':') {
        Some((name, tag)) => (name, Some(tag)),
        None => (last_segment, None),
    }
}

/// The text of the configuration file in a control plane's ConfigMap.
pub(super) fn config_text(config_map: &Value) -> Option<&str> {
    config_map.get("data")?.get(CONFIG_KEY)?.as_str()
}

/// Whether the first webhook of a MutatingWebhookConfiguration has a CA bundle.
pub(super) fn has_ca_bundle(configuration: &Value) -> bool {
    optional_string_at(configuration, "/webhooks/0/clientConfig/caBundle").is_some_and(|bundle| !bundle.is_empty())
}

/// Whether a document carries our label.
pub fn is_ours(document: &Value) -> bool {
    label(document, MANAGED_BY) == Some(MANAGER)
}

/// Whether the agent's Helm chart made a document, and the plugin hasn't applied it since.
pub fn is_from_helm_chart(document: &Value) -> bool {
    let chart = label(document, "helm.sh/chart");
    chart.is_some_and(|chart| chart.starts_with("gateway-agent-")) && !is_ours(document)
}

/// Whether `service` has the port of the agent's API, which Envoy Gateway's Service lacks.
pub fn has_api_port(service: &Value) -> bool {
    let ports = items_at(service, "/spec/ports");
    ports
        .iter()
        .any(|port| optional_string_at(port, "/name") == Some(API_PORT_NAME))
}

/// `v1.10` if `object`, a Deployment or ConfigMap, is of Envoy Gateway 1.10 or newer. Older ones need no setting.
pub fn detect_behavior(object: &Value) -> Option<Behavior> {
    if is_ours(object) || is_from_helm_chart(object) {
        return None;
    }
    let Version(major, minor, ..) = labelled_or_tagged_version(object)?;
    ((major, minor) >= (1, 10)).then_some(Behavior::V1_10)
}

/// The version in an object's label, or else in the tag of its image.
fn labelled_or_tagged_version(object: &Value) -> Option<Version> {
    if let Some(labelled) = label(object, VERSION).and_then(version) {
        return Some(labelled);
    }
    let (_, tag) = image_name_and_tag(first_image(object)?);
    version(tag?)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn behavior_is_detected_from_version_label_or_image_tag() {
        let found = |labels: Value, tag: &str| {
            let pod = json!({"containers": [{"image": format!("mirror:5000/gateway:{tag}")}]});
            detect_behavior(&json!({"metadata": {"labels": labels}, "spec": {"template": {"spec": pod}}}))
        };
        assert_eq!(found(json!({VERSION: "v1.10.0-rc.1"}), "latest"), Some(Behavior::V1_10));
        assert_eq!(found(json!({}), "v1.10.2@sha256:00"), Some(Behavior::V1_10));
        assert_eq!(found(json!({VERSION: "v1.9.5"}), "v1.9.5"), None);
        assert_eq!(
            found(json!({VERSION: "v1.10.0", MANAGED_BY: MANAGER}), "v1.10.0"),
            None,
            "our own version"
        );
    }
}
