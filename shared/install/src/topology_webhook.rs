//! The webhook that gives proxies the zone of their node.

use serde_json::{Value, json};

use super::chart::{put, put_unless_empty, union};
use super::labels;
use super::object::{InstallKind, InstallObject, InstallStep};
use super::options::InstallOptions;

/// Matches the pods of a Deployment with the default name of proxies in the agent's namespace. Kubernetes cuts a long
/// name, and the pod's then has 63 characters.
const HAS_DEFAULT_NAME: &str = "request.name.matches('^envoy-(.+-[0-9a-f]{8}-[a-z0-9]+-[a-z0-9]{5}|.{57})$')";

/// The webhook's name, which includes the namespace to be unique per control plane.
pub(super) fn name(options: &InstallOptions) -> String {
    format!("envoy-gateway-topology-injector.{}", options.namespace)
}

/// The webhook, unless it is switched off. `caBundle` is left to certgen and the leader.
pub(super) fn object(options: &InstallOptions) -> Option<InstallObject> {
    if !options.config.topology_injector() {
        return None;
    }
    let labels = union([
        labels::common(options),
        json!({ "app.kubernetes.io/component": "topology-injector" }),
    ]);
    let mut content =
        json!({ "metadata": { "name": name(options), "labels": labels }, "webhooks": [webhook(options)] });
    put_unless_empty(
        &mut content,
        "metadata.annotations",
        options.values.resolved().get("topologyInjector.annotations"),
    );
    Some(InstallObject::new(
        InstallStep::Webhook,
        InstallKind::MutatingWebhookConfiguration,
        content,
    ))
}

/// The entry that sends the bindings of proxies to the agent. A Binding lacks its pod's labels, so only the name shows a
/// proxy. For proxies with other names, the agent adds copies of this entry.
fn webhook(options: &InstallOptions) -> Value {
    let is_proxy = if options.config.file.gateway_namespace_mode() {
        "false"
    } else {
        HAS_DEFAULT_NAME
    };
    let mut webhook = json!({
        "name": "topology.webhook.gateway.envoyproxy.io",
        "admissionReviewVersions": ["v1"],
        "sideEffects": "None",
        "clientConfig": {
            "service": {
                "name": super::NAME,
                "namespace": options.namespace,
                "path": "/inject-pod-topology",
                "port": options.values.webhook_port(),
            },
        },
        // A proxy without its zone is better than no proxy, and none should wait long for it.
        "failurePolicy": "Ignore",
        "timeoutSeconds": 5,
        "matchConditions": [{ "name": "default-proxy-names", "expression": is_proxy }],
        "rules": [{
            "operations": ["CREATE"],
            "apiGroups": [""],
            "apiVersions": ["v1"],
            "resources": ["pods/binding"],
        }],
    });
    if let Some(namespaces) = fleet_namespaces(options) {
        let expression = json!({ "key": "kubernetes.io/metadata.name", "operator": "In", "values": namespaces });
        put(&mut webhook, "namespaceSelector.matchExpressions", json!([expression]));
    }
    webhook
}

/// The namespaces proxies can run in; `None` for all.
fn fleet_namespaces(options: &InstallOptions) -> Option<Vec<String>> {
    if !options.config.file.gateway_namespace_mode() {
        return Some(vec![options.namespace.clone()]);
    }
    let watched = options.config.file.watched_namespaces();
    (!watched.is_empty()).then(|| watched.to_vec())
}
