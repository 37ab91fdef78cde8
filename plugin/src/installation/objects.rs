//! The objects of an installation: their kinds, their keys, and what their labels say about who made them.

use gateway_shared::api::envoy_gateway::behavior::Behavior;
use gateway_shared::install::{InstallKind, InstallObject, MANAGED_BY, MANAGER, VERSION};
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
    let text = |pointer| value.pointer(pointer).and_then(Value::as_str).map(str::to_owned);
    (
        kind,
        text("/metadata/namespace"),
        text("/metadata/name").unwrap_or_default(),
    )
}

/// Whether a document carries our label.
pub fn is_ours(document: &Value) -> bool {
    let labels = document.pointer("/metadata/labels");
    labels.and_then(|labels| labels.get(MANAGED_BY)?.as_str()) == Some(MANAGER)
}

/// Whether the agent's Helm chart made a document, and the plugin hasn't applied it since.
pub fn is_from_helm_chart(document: &Value) -> bool {
    let chart = document
        .pointer("/metadata/labels/helm.sh~1chart")
        .and_then(Value::as_str);
    chart.is_some_and(|chart| chart.starts_with("gateway-agent-")) && !is_ours(document)
}

/// Whether `service` has the port of the agent's API, which Envoy Gateway's Service lacks.
pub fn has_api_port(service: &Value) -> bool {
    let mut ports = service
        .pointer("/spec/ports")
        .and_then(Value::as_array)
        .into_iter()
        .flatten();
    ports.any(|port| port.get("name").and_then(Value::as_str) == Some(API_PORT_NAME))
}

/// `v1.10` if `object`, a Deployment or ConfigMap, is of Envoy Gateway 1.10 or newer. Older ones need no setting.
pub fn detect_behavior(object: &Value) -> Option<Behavior> {
    if is_ours(object) || is_from_helm_chart(object) {
        return None;
    }
    let label = object
        .pointer("/metadata/labels")
        .and_then(|labels| labels.get(VERSION)?.as_str());
    let image = object
        .pointer("/spec/template/spec/containers/0/image")
        .and_then(Value::as_str);
    let tag = || {
        image?
            .split('@')
            .next()?
            .rsplit('/')
            .next()?
            .split_once(':')
            .map(|(_, tag)| tag)
    };
    let Version(major, minor, ..) = label.and_then(version).or_else(|| version(tag()?))?;
    ((major, minor) >= (1, 10)).then_some(Behavior::V1_10)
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
