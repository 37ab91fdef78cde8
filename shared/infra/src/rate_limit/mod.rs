//! The global rate limit service (envoyproxy/ratelimit): its objects, named as in Envoy Gateway, and its environment.

mod deployment;
pub mod environment;
mod redis;
mod statistics;

use std::collections::BTreeMap;

use gateway_api::diagnostic::{Diagnostic, FieldPath};
use gateway_api::envoy_gateway::rate_limit::{
    EnvoyGatewayRateLimit, RateLimitDatabaseBackend, RateLimitRedisSettings, RedisTlsSettings,
};
use gateway_api::envoy_proxy::kubernetes_infra::{
    KubernetesDeploymentSpec, KubernetesHorizontalPodAutoscalerSpec, KubernetesPatchSpec,
    KubernetesPodDisruptionBudgetSpec,
};
use gateway_ir::merge::strategic::{AUTOSCALER, DISRUPTION_BUDGET, Shape, WORKLOAD};
use k8s_openapi::api::autoscaling::v2::{
    CrossVersionObjectReference, HorizontalPodAutoscaler, HorizontalPodAutoscalerSpec,
};
use k8s_openapi::api::core::v1::{ConfigMap, Service, ServiceAccount, ServicePort, ServiceSpec};
use k8s_openapi::api::policy::v1::{PodDisruptionBudget, PodDisruptionBudgetSpec};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::{LabelSelector, ObjectMeta};
use k8s_openapi::apimachinery::pkg::util::intstr::IntOrString;

use crate::fleet::INVALID;
use crate::object::{InfraKind, InfraObject};
use crate::patch::{ObjectPatch, finish_object};
use crate::settings::InfraSettings;

/// The name of the service, and its xDS node ID.
pub const NAME: &str = gateway_api::names::RATE_LIMIT;
/// The gRPC port that proxies call.
pub const PORT: u16 = 8081;
/// Where the control plane serves its configuration.
pub const CONFIGURATION_PORT: u16 = 18001;
/// The port of its health check.
const HEALTH_PORT: u16 = 8080;
/// Where Prometheus reads its metrics.
const METRICS_PORT: u16 = 19001;

/// The labels of all its objects, and of nothing else.
pub const LABELS: [(&str, &str); 3] = [
    ("app.kubernetes.io/name", NAME),
    ("app.kubernetes.io/component", "ratelimit"),
    ("app.kubernetes.io/managed-by", "envoy-gateway"),
];

/// The objects of the service, in the order they are applied; empty if rate limiting isn't configured.
///
/// # Errors
/// Every fault that prevents rendering, with its field in the configuration.
pub fn render(settings: &InfraSettings) -> Result<Vec<InfraObject>, Vec<Diagnostic>> {
    let Some(rate_limit) = &settings.file.rate_limit else {
        return Ok(Vec::new());
    };
    let mut faults = check(rate_limit, &settings.controller_namespace);
    let mut objects = Vec::new();
    for object in render_each_object(settings, rate_limit) {
        match object {
            Ok(object) => objects.push(object),
            Err(why) => faults.extend(why),
        }
    }
    if faults.is_empty() { Ok(objects) } else { Err(faults) }
}

/// Every object of the service, or why it can't be rendered.
fn render_each_object(
    settings: &InfraSettings,
    rate_limit: &EnvoyGatewayRateLimit,
) -> Vec<Result<InfraObject, Vec<Diagnostic>>> {
    let kubernetes = settings.file.kubernetes().cloned().unwrap_or_default();
    let deployment_spec = kubernetes.rate_limit_deployment.unwrap_or_default();

    let mut objects = vec![finish_object(
        InfraKind::ServiceAccount,
        &service_account(settings),
        None,
    )];
    if environment::has_metrics(rate_limit) {
        objects.push(finish_object(InfraKind::ConfigMap, &metrics_config_map(settings), None));
    }

    let has_hpa = kubernetes.rate_limit_hpa.is_some();
    let deployment = deployment::deployment(settings, rate_limit, &deployment_spec, has_hpa);
    let deployment_patch = patch(deployment_spec.patch.as_ref(), "rateLimitDeployment", &WORKLOAD);
    objects.push(finish_object(
        InfraKind::Deployment,
        &deployment,
        deployment_patch.as_ref(),
    ));
    objects.push(finish_object(InfraKind::Service, &service(settings, rate_limit), None));

    if let Some(configured) = &kubernetes.rate_limit_hpa {
        let object = autoscaler(settings, &deployment_spec, configured);
        let patch = patch(configured.patch.as_ref(), "rateLimitHpa", &AUTOSCALER);
        objects.push(finish_object(
            InfraKind::HorizontalPodAutoscaler,
            &object,
            patch.as_ref(),
        ));
    }
    if let Some(configured) = &kubernetes.rate_limit_pdb {
        let object = disruption_budget(settings, configured);
        let patch = patch(configured.patch.as_ref(), "rateLimitPDB", &DISRUPTION_BUDGET);
        objects.push(finish_object(InfraKind::PodDisruptionBudget, &object, patch.as_ref()));
    }
    objects
}

fn patch<'a>(
    configured: Option<&'a KubernetesPatchSpec>,
    field: &'static str,
    shape: &'static Shape,
) -> Option<ObjectPatch<'a>> {
    configured.map(|configured| ObjectPatch {
        configured,
        field,
        provider_path: &[],
        shape,
    })
}

/// Validates the Redis settings of a service whose Secrets are in `namespace`.
pub fn check(rate_limit: &EnvoyGatewayRateLimit, namespace: &str) -> Vec<Diagnostic> {
    let RateLimitDatabaseBackend { r#type: _, redis } = &rate_limit.backend;
    let Some(RateLimitRedisSettings { url, url_ref, tls }) = redis else {
        let message = "is required: the rate limit service stores its counters in Redis";
        return vec![redis_fault(FieldPath::root(), message)];
    };
    let mut faults = Vec::new();

    let has_url_ref = url_ref
        .as_ref()
        .is_some_and(|reference| reference.secret_key_ref.is_some());
    if let Some(url) = url
        && !url.is_empty()
    {
        if let Some(message) = redis::url_error(url) {
            faults.push(redis_fault(FieldPath::field("url"), &message));
        }
        if has_url_ref {
            let message = "can't be set together with url: remove one of them";
            faults.push(redis_fault(FieldPath::field("urlRef"), message));
        }
    } else if !has_url_ref {
        let message = "is required: set the address of the Redis server, such as redis.example:6379";
        faults.push(redis_fault(FieldPath::field("url"), message));
    }

    if let Some(RedisTlsSettings { certificate_ref }) = tls
        && let Some(certificate) = certificate_ref
        && let Some(other) = certificate.namespace.as_deref()
        && other != namespace
    {
        let path = FieldPath::field("namespace").within("certificateRef").within("tls");
        let message = format!("is {other}, but the rate limit service can mount only Secrets in {namespace}");
        faults.push(redis_fault(path, &message));
    }
    faults
}

/// An error at `path` below `rateLimit.backend.redis`.
fn redis_fault(path: FieldPath, message: &str) -> Diagnostic {
    Diagnostic::new(
        path.within("redis").within("backend").within("rateLimit"),
        INVALID,
        message,
    )
}

fn labels() -> BTreeMap<String, String> {
    LABELS
        .iter()
        .map(|(name, value)| ((*name).to_owned(), (*value).to_owned()))
        .collect()
}

fn selector() -> LabelSelector {
    LabelSelector {
        match_labels: Some(labels()),
        match_expressions: None,
    }
}

fn object_meta(settings: &InfraSettings, name: &str) -> ObjectMeta {
    ObjectMeta {
        name: Some(name.to_owned()),
        namespace: Some(settings.controller_namespace.clone()),
        labels: Some(labels()),
        ..ObjectMeta::default()
    }
}

fn service_account(settings: &InfraSettings) -> ServiceAccount {
    ServiceAccount {
        metadata: object_meta(settings, NAME),
        automount_service_account_token: Some(false),
        ..ServiceAccount::default()
    }
}

fn metrics_config_map(settings: &InfraSettings) -> ConfigMap {
    let data = BTreeMap::from([(environment::METRICS_FILE.to_owned(), statistics::mapping().to_string())]);
    ConfigMap {
        metadata: object_meta(settings, environment::METRICS_CONFIG_MAP),
        data: Some(data),
        ..ConfigMap::default()
    }
}

fn service(settings: &InfraSettings, rate_limit: &EnvoyGatewayRateLimit) -> Service {
    let port = |name: &str, number: u16| ServicePort {
        name: Some(name.to_owned()),
        protocol: Some("TCP".to_owned()),
        port: i32::from(number),
        target_port: Some(IntOrString::Int(i32::from(number))),
        ..ServicePort::default()
    };
    let mut ports = vec![port("http", PORT)];
    if environment::has_metrics(rate_limit) {
        ports.push(port("metrics", METRICS_PORT));
    }

    Service {
        metadata: object_meta(settings, NAME),
        spec: Some(ServiceSpec {
            type_: Some("ClusterIP".to_owned()),
            session_affinity: Some("None".to_owned()),
            ports: Some(ports),
            selector: Some(labels()),
            ..ServiceSpec::default()
        }),
        status: None,
    }
}

fn autoscaler(
    settings: &InfraSettings,
    deployment: &KubernetesDeploymentSpec,
    configured: &KubernetesHorizontalPodAutoscalerSpec,
) -> HorizontalPodAutoscaler {
    let KubernetesHorizontalPodAutoscalerSpec {
        min_replicas,
        max_replicas,
        metrics,
        behavior,
        patch: _,
        name,
    } = configured;
    HorizontalPodAutoscaler {
        metadata: object_meta(settings, name.as_deref().unwrap_or(NAME)),
        spec: Some(HorizontalPodAutoscalerSpec {
            scale_target_ref: CrossVersionObjectReference {
                api_version: Some("apps/v1".to_owned()),
                kind: "Deployment".to_owned(),
                name: deployment.name.as_deref().unwrap_or(NAME).to_owned(),
            },
            min_replicas: *min_replicas,
            max_replicas: max_replicas.unwrap_or(1),
            metrics: (!metrics.is_empty()).then(|| metrics.clone()),
            behavior: behavior.clone(),
        }),
        status: None,
    }
}

fn disruption_budget(settings: &InfraSettings, configured: &KubernetesPodDisruptionBudgetSpec) -> PodDisruptionBudget {
    let KubernetesPodDisruptionBudgetSpec {
        min_available,
        max_unavailable,
        patch: _,
        name,
    } = configured;
    PodDisruptionBudget {
        metadata: object_meta(settings, name.as_deref().unwrap_or(NAME)),
        spec: Some(PodDisruptionBudgetSpec {
            selector: Some(selector()),
            min_available: min_available.clone(),
            max_unavailable: if min_available.is_some() {
                None
            } else {
                max_unavailable.clone()
            },
            ..PodDisruptionBudgetSpec::default()
        }),
        status: None,
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use gateway_documents::reading;
    use serde_json::{Value, json};

    use super::*;

    fn rendered(file: Value) -> Result<Vec<InfraObject>, Vec<String>> {
        let settings = InfraSettings {
            file: Arc::new(reading::read(&file).unwrap()),
            controller_namespace: "envoy-gateway-system".to_owned(),
            dns_domain: "cluster.local".to_owned(),
            ipv6_cluster: false,
            shutdown_manager_image: String::new(),
            ca_certificate: None,
        };
        render(&settings).map_err(|faults| faults.iter().map(|fault| fault.path.to_string()).collect())
    }

    fn config_file(redis: Value, kubernetes: Value) -> Value {
        json!({
            "provider": {"type": "Kubernetes", "kubernetes": kubernetes},
            "rateLimit": {"backend": {"type": "Redis", "redis": redis}},
        })
    }

    #[test]
    fn rate_limit_service_is_not_rendered_unless_configured() {
        assert_eq!(rendered(json!({})), Ok(Vec::new()));
    }

    #[test]
    fn rate_limit_objects_are_rendered_in_apply_order_with_their_settings() {
        let kubernetes = json!({
            "rateLimitDeployment": {"replicas": 2, "patch": {"value": {"spec": {"template": {"spec": {"hostNetwork": true}}}}}},
            "rateLimitHpa": {"maxReplicas": 3},
            "rateLimitPDB": {"minAvailable": 1},
        });
        let objects = rendered(config_file(json!({"url": "redis:6379"}), kubernetes)).unwrap();
        let kinds: Vec<InfraKind> = objects.iter().map(|object| object.kind).collect();
        let mut sorted = kinds.clone();
        sorted.sort();
        assert_eq!((kinds.len(), &kinds), (6, &sorted));
        let deployment = &objects
            .iter()
            .find(|object| object.kind == InfraKind::Deployment)
            .unwrap()
            .content;
        assert_eq!(deployment.pointer("/spec/replicas"), None, "load decides");
        assert_eq!(
            deployment.pointer("/spec/template/spec/hostNetwork"),
            Some(&json!(true))
        );
        let configured = |name: &str| {
            let variables = deployment
                .pointer("/spec/template/spec/containers/0/env")
                .and_then(Value::as_array);
            let variable = variables
                .unwrap()
                .iter()
                .find(|variable| variable["name"] == name)
                .unwrap();
            variable["value"].as_str().unwrap().to_owned()
        };
        assert_eq!(
            (configured("REDIS_URL"), configured("CONFIG_GRPC_XDS_NODE_ID")),
            ("redis:6379".to_owned(), NAME.to_owned())
        );
    }

    #[test]
    fn invalid_redis_settings_are_reported_with_their_field_path() {
        let both = json!({"url": "a:1", "urlRef": {"secretKeyRef": {"name": "a", "key": "b"}}});
        let abroad = json!({"url": "a:1", "tls": {"certificateRef": {"name": "a", "namespace": "b"}}});
        let no_port = json!({"url": "a"});
        let faults = [json!(null), json!({}), both, abroad, no_port]
            .map(|redis| rendered(config_file(redis, json!({}))).unwrap_err());
        assert_eq!(
            faults.concat(),
            [
                "rateLimit.backend.redis",
                "rateLimit.backend.redis.url",
                "rateLimit.backend.redis.urlRef",
                "rateLimit.backend.redis.tls.certificateRef.namespace",
                "rateLimit.backend.redis.url",
            ]
        );
    }
}
