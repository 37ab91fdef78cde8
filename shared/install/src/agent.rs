//! The agent's Deployment and Service.

use gateway_api::envoy_gateway::RuntimeFlag;
use serde_json::{Value, json};
use xxhash_rust::xxh3::xxh3_64;

use super::chart::{ResolvedValues, is_empty, put, put_unless_empty, union};
use super::network::ports::{API_PORT, TUNNEL_PORT, WEBHOOK_PORT};
use super::object::{InstallKind, InstallObject, InstallStep};
use super::options::InstallOptions;
use super::{CONFIG_MAP, NAME, labels};

/// The environment variable with the names of the image's pull Secrets, separated by commas.
pub const PULL_SECRETS_VARIABLE: &str = "GATEWAY_AGENT_IMAGE_PULL_SECRETS";

/// The environment variable with the cluster's DNS domain.
pub const CLUSTER_DOMAIN: &str = "KUBERNETES_CLUSTER_DOMAIN";

/// The Deployment annotation that stores the values it was installed with.
pub const VALUES_ANNOTATION: &str = "kubectl-gateway/values";

/// The pod annotation that triggers a rollout when the configuration changes.
const CONFIG_HASH: &str = "kubectl-gateway/config-hash";

/// The ports of the Service. The plugin's API and the webhook are added unless the values list them.
fn ports(options: &InstallOptions, values: &ResolvedValues) -> Vec<Value> {
    let mut required = vec![("api", API_PORT), ("tunnel", TUNNEL_PORT)];
    if options.config.topology_injector() {
        required.push(("webhook", WEBHOOK_PORT));
    }

    let mut ports = values.list("deployment.ports");
    for (name, port) in required {
        if !has_item_named(&ports, name) {
            ports.push(json!({ "name": name, "port": port, "targetPort": port }));
        }
    }
    ports
}

/// Whether a list has an item with this name.
fn has_item_named(items: &[Value], name: &str) -> bool {
    items
        .iter()
        .any(|item| item.get("name").is_some_and(|found| found == name))
}

/// The metadata of the Service and the Deployment.
fn metadata(options: &InstallOptions, annotations: Value) -> Value {
    let mut metadata = labels::metadata(options, NAME);
    put(&mut metadata, "labels.control-plane", json!(NAME));
    put_unless_empty(&mut metadata, "annotations", annotations);
    metadata
}

/// The agent's Service, for proxies, the plugin and metrics.
pub(super) fn service(options: &InstallOptions) -> InstallObject {
    let values = options.values.resolved();
    let mut spec = json!({ "selector": labels::selector(options), "ports": ports(options, &values) });
    values.copy("service", &["type", "trafficDistribution"], &mut spec);
    if values.get("service.type") == "LoadBalancer" {
        values.copy("service", &["loadBalancerIP"], &mut spec);
    }
    let content = json!({ "metadata": metadata(options, values.get("service.annotations")), "spec": spec });
    InstallObject::new(InstallStep::Agent, InstallKind::Service, content)
}

/// The agent's Deployment.
pub(super) fn deployment(options: &InstallOptions) -> InstallObject {
    let values = options.values.resolved();
    let stored_values = serde_json::to_string(&options.values.to_stored()).unwrap_or_default();
    let annotations = union([
        values.get("deployment.annotations"),
        json!({ VALUES_ANNOTATION: stored_values }),
    ]);
    let hash = format!("{:016x}", xxh3_64(options.config.text.as_bytes()));
    // By default, a new agent is ready before an old one stops, so that proxies can always connect.
    let rolling = json!({ "type": "RollingUpdate", "rollingUpdate": { "maxUnavailable": 0, "maxSurge": 1 } });

    let mut content = json!({
        "metadata": metadata(options, annotations),
        "spec": {
            "strategy": non_empty_or(values.get("deployment.envoyGateway.strategy"), rolling),
            "selector": { "matchLabels": labels::selector(options) },
            "template": {
                "metadata": {
                    "labels": union([values.get("deployment.pod.labels"), labels::selector(options)]),
                    "annotations": union([json!({ CONFIG_HASH: hash }), values.get("deployment.pod.annotations")]),
                },
                "spec": pod(options, &values),
            },
        },
    });
    if !options.autoscaled && !options.values.has_autoscaler() {
        put(&mut content, "spec.replicas", values.get("deployment.replicas"));
    }
    InstallObject::new(InstallStep::Agent, InstallKind::Deployment, content)
}

fn pod(options: &InstallOptions, values: &ResolvedValues) -> Value {
    let mut containers = vec![agent_container(options, values)];
    containers.extend(values.list("deployment.pod.extraContainers"));
    let mut pod = json!({
        "automountServiceAccountToken": true,
        "serviceAccountName": NAME,
        "terminationGracePeriodSeconds": 10,
        "containers": containers,
        "volumes": volumes(values),
    });

    set_security_context(options, values.get("deployment.pod.securityContext"), &mut pod);
    set_scheduling_and_pull_secrets(options, values, "deployment.pod", &mut pod);
    if options.values.has_multiple_replicas() {
        let spread = json!([{
            "maxSkew": 1,
            "topologyKey": "kubernetes.io/hostname",
            "whenUnsatisfiable": "ScheduleAnyway",
            "labelSelector": { "matchLabels": labels::selector(options) },
        }]);
        put(&mut pod, "topologySpreadConstraints", spread);
    }
    values.copy(
        "deployment.pod",
        &["topologySpreadConstraints", "initContainers"],
        &mut pod,
    );
    values.copy("deployment", &["priorityClassName"], &mut pod);
    pod
}

fn volumes(values: &ResolvedValues) -> Vec<Value> {
    let wasm_cache = non_empty_or(
        values.get("deployment.envoyGateway.wasmCacheVolume"),
        json!({ "emptyDir": {} }),
    );
    let mut volumes = vec![
        json!({ "name": "envoy-gateway-config", "configMap": { "name": CONFIG_MAP, "defaultMode": 420 } }),
        json!({ "name": "certs", "secret": { "secretName": NAME } }),
        union([wasm_cache, json!({ "name": "wasm-cache" })]),
    ];
    volumes.extend(values.list("deployment.pod.extraVolumes"));
    volumes
}

fn volume_mounts(values: &ResolvedValues) -> Vec<Value> {
    let mut mounts = vec![
        json!({ "name": "envoy-gateway-config", "mountPath": "/config", "readOnly": true }),
        json!({ "name": "certs", "mountPath": "/certs", "readOnly": true }),
        json!({ "name": "wasm-cache", "mountPath": "/var/lib/eg/wasm" }),
    ];
    mounts.extend(values.list("deployment.pod.extraVolumeMounts"));
    mounts
}

/// The agent's container.
fn agent_container(options: &InstallOptions, values: &ResolvedValues) -> Value {
    let mut args = vec![
        "server".to_owned(),
        "--config-path=/config/envoy-gateway.yaml".to_owned(),
    ];
    args.extend(options.values.extra_args.iter().cloned());
    let extra_env = values.list("deployment.envoyGateway.extraEnv");
    let mut agent = container(options, NAME, json!(args), extra_env);

    put(&mut agent, "ports", json!(container_ports(options, values)));
    put(&mut agent, "volumeMounts", json!(volume_mounts(values)));

    let copied = ["startupProbe", "livenessProbe", "readinessProbe", "resources"];
    values.copy("deployment.envoyGateway", &copied, &mut agent);
    let security_context = values.get("deployment.envoyGateway.securityContext");
    set_security_context(options, security_context, &mut agent);
    agent
}

/// The ports of the agent's container.
pub(super) fn container_ports(options: &InstallOptions, values: &ResolvedValues) -> Vec<Value> {
    ports(options, values).iter().map(container_port).collect()
}

/// The container's port behind a port of the Service.
fn container_port(service_port: &Value) -> Value {
    let number = match service_port.get("targetPort") {
        Some(target) if target.is_number() => Some(target),
        _ => service_port.get("port"),
    };
    let protocol = non_empty_or(service_port.get("protocol").cloned().unwrap_or_default(), json!("TCP"));
    json!({ "name": service_port.get("name"), "containerPort": number, "protocol": protocol })
}

/// A container with the agent's image. A variable in `extra_env` replaces a built-in one.
pub(super) fn container(options: &InstallOptions, name: &str, args: Value, extra_env: Vec<Value>) -> Value {
    let mut env = Vec::new();
    for (variable, source) in built_in_variables(options) {
        if !has_item_named(&extra_env, variable) {
            env.push(union([json!({ "name": variable }), source]));
        }
    }
    env.extend(extra_env);

    let mut container = json!({ "name": name, "image": options.values.image(), "args": args, "env": env });
    put_unless_empty(&mut container, "imagePullPolicy", image_pull_policy(options));
    container
}

/// The name of each environment variable that the agent needs, with its `value` or `valueFrom`.
fn built_in_variables(options: &InstallOptions) -> Vec<(&'static str, Value)> {
    let field = |path: &str| json!({ "valueFrom": { "fieldRef": { "apiVersion": "v1", "fieldPath": path } } });
    let mut variables = vec![
        ("ENVOY_GATEWAY_NAMESPACE", field("metadata.namespace")),
        (CLUSTER_DOMAIN, json!({ "value": options.values.cluster_domain() })),
        ("POD_NAME", field("metadata.name")),
        ("GATEWAY_AGENT_IMAGE", json!({ "value": options.values.image() })),
    ];
    let pull_secrets = options.values.pull_secret_names();
    if !pull_secrets.is_empty() {
        variables.push((PULL_SECRETS_VARIABLE, json!({ "value": pull_secrets.join(",") })));
    }
    variables
}

fn image_pull_policy(options: &InstallOptions) -> Value {
    let from_chart = options.values.chart.first_non_empty(&[
        "global.images.envoyGateway.pullPolicy",
        "deployment.envoyGateway.imagePullPolicy",
    ]);
    non_empty_or(json!(options.values.image_pull_policy), from_chart)
}

/// Sets the security context of a pod or container, without user and group IDs if the platform assigns them.
pub(super) fn set_security_context(options: &InstallOptions, mut context: Value, target: &mut Value) {
    if !options.config.file.runtime_flag(&RuntimeFlag::FixedUser) {
        for field in ["runAsUser", "runAsGroup", "fsGroup"] {
            put(&mut context, field, Value::Null);
        }
    }
    put_unless_empty(target, "securityContext", context);
}

/// Sets a pod's image pull secrets, and the node selector, tolerations and affinity of a section of the values.
pub(super) fn set_scheduling_and_pull_secrets(
    options: &InstallOptions,
    values: &ResolvedValues,
    section: &str,
    pod: &mut Value,
) {
    values.copy(section, &["nodeSelector", "tolerations", "affinity"], pod);

    let names = options.values.pull_secret_names();
    let references = names.iter().map(|name| json!({ "name": name })).collect();
    put_unless_empty(pod, "imagePullSecrets", references);
}

/// `value`, or `default` if it is empty.
fn non_empty_or(value: Value, default: Value) -> Value {
    if is_empty(&value) { default } else { value }
}
