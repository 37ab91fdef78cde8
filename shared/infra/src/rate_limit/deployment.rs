//! The pods of the rate limit service.

use gateway_api::envoy_gateway::defaults::RATE_LIMIT_IMAGE;
use gateway_api::envoy_gateway::rate_limit::EnvoyGatewayRateLimit;
use gateway_api::envoy_proxy::kubernetes_infra::{
    KubernetesContainerSpec, KubernetesDeploymentSpec, KubernetesPodSpec,
};
use k8s_openapi::api::apps::v1::{Deployment, DeploymentSpec, DeploymentStrategy};
use k8s_openapi::api::core::v1::{
    ConfigMapVolumeSource, Container, PodSpec, PodTemplateSpec, SecretVolumeSource, Volume, VolumeMount,
};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;

use super::environment::{self, CERTIFICATES, METRICS_CONFIG_MAP, METRICS_FOLDER, REDIS_CERTIFICATES};
use super::{HEALTH_PORT, METRICS_PORT, NAME, PORT, labels, object_meta, selector};
use crate::fleet::non_empty_map;
use crate::pod::container::{image, port, probe, requests, unprivileged};
use crate::pod::volumes::merge_by_name;
use crate::pod::{base_pod_spec, non_empty_vec};
use crate::settings::InfraSettings;

/// The Secret with its certificate; `gateway-agent certgen` makes it.
const CERTIFICATE_SECRET: &str = gateway_api::names::RATE_LIMIT_SECRET;
/// Everyone may read, the owner may write.
const MODE: i32 = 0o644;
/// The termination grace period, in seconds.
const GRACE_SECONDS: i64 = 300;

/// The Deployment. With an HPA it has no `replicas`, which would undo the scaling on every apply.
pub(super) fn deployment(
    settings: &InfraSettings,
    rate_limit: &EnvoyGatewayRateLimit,
    configured: &KubernetesDeploymentSpec,
    has_hpa: bool,
) -> Deployment {
    let KubernetesDeploymentSpec {
        patch: _,
        replicas,
        strategy,
        pod,
        container,
        init_containers,
        name,
    } = configured;
    let pod = pod.clone().unwrap_or_default();
    let container = container.clone().unwrap_or_default();
    let rolling = || DeploymentStrategy {
        type_: Some("RollingUpdate".to_owned()),
        ..DeploymentStrategy::default()
    };
    Deployment {
        metadata: object_meta(settings, name.as_deref().unwrap_or(NAME)),
        spec: Some(DeploymentSpec {
            replicas: if has_hpa { None } else { *replicas },
            strategy: Some(strategy.clone().unwrap_or_else(rolling)),
            selector: selector(),
            template: template(settings, rate_limit, &pod, &container, init_containers),
            revision_history_limit: Some(10),
            progress_deadline_seconds: Some(600),
            ..DeploymentSpec::default()
        }),
        status: None,
    }
}

fn template(
    settings: &InfraSettings,
    rate_limit: &EnvoyGatewayRateLimit,
    pod: &KubernetesPodSpec,
    container: &KubernetesContainerSpec,
    init_containers: &[Container],
) -> PodTemplateSpec {
    let mut annotations = std::collections::BTreeMap::new();
    if environment::has_metrics(rate_limit) {
        annotations.insert("prometheus.io/path".to_owned(), "/metrics".to_owned());
        annotations.insert("prometheus.io/port".to_owned(), METRICS_PORT.to_string());
        annotations.insert("prometheus.io/scrape".to_owned(), "true".to_owned());
    }
    annotations.extend(pod.annotations.clone());

    // Our labels take precedence, because the selector uses them.
    let mut pod_labels = pod.labels.clone();
    pod_labels.extend(labels());

    let mut volumes = volumes(rate_limit);
    merge_by_name(&mut volumes, &pod.volumes, |volume| &volume.name);

    PodTemplateSpec {
        metadata: Some(ObjectMeta {
            labels: Some(pod_labels),
            annotations: non_empty_map(annotations),
            ..ObjectMeta::default()
        }),
        spec: Some(PodSpec {
            containers: vec![self::container(settings, rate_limit, container)],
            init_containers: non_empty_vec(init_containers),
            service_account_name: Some(NAME.to_owned()),
            termination_grace_period_seconds: Some(GRACE_SECONDS),
            volumes: Some(volumes),
            ..base_pod_spec(pod)
        }),
    }
}

fn container(
    settings: &InfraSettings,
    rate_limit: &EnvoyGatewayRateLimit,
    configured: &KubernetesContainerSpec,
) -> Container {
    let KubernetesContainerSpec {
        env,
        resources,
        security_context,
        image: _,
        image_repository: _,
        volume_mounts,
    } = configured;
    let mut variables = environment::container_variables(rate_limit, &settings.controller_namespace);
    merge_by_name(&mut variables, env, |variable| &variable.name);
    let mut mounts = mounts(rate_limit);
    merge_by_name(&mut mounts, volume_mounts, |mount| &mount.name);
    let mut ports = vec![port("grpc", PORT)];
    if environment::has_metrics(rate_limit) {
        ports.push(port("metrics", METRICS_PORT));
    }

    let healthy = |period, failures| Some(probe("/healthcheck", HEALTH_PORT, period, failures));
    Container {
        name: NAME.to_owned(),
        image: Some(image(configured, RATE_LIMIT_IMAGE)),
        image_pull_policy: Some("IfNotPresent".to_owned()),
        command: Some(vec!["/bin/ratelimit".to_owned()]),
        env: Some(variables),
        resources: Some(resources.clone().unwrap_or_else(|| requests("100m", "512Mi"))),
        security_context: Some(security_context.clone().unwrap_or_else(|| unprivileged(settings))),
        ports: Some(ports),
        volume_mounts: Some(mounts),
        termination_message_policy: Some("File".to_owned()),
        termination_message_path: Some("/dev/termination-log".to_owned()),
        startup_probe: healthy(10, 30),
        readiness_probe: healthy(5, 1),
        liveness_probe: healthy(10, 3),
        ..Container::default()
    }
}

fn mounts(rate_limit: &EnvoyGatewayRateLimit) -> Vec<VolumeMount> {
    let mut mounts = vec![mount("certs", CERTIFICATES)];
    if environment::has_metrics(rate_limit) {
        mounts.push(mount(METRICS_CONFIG_MAP, METRICS_FOLDER));
    }
    if environment::has_redis_client_certificate(rate_limit) {
        mounts.push(mount("redis-certs", REDIS_CERTIFICATES));
    }
    mounts
}

fn mount(name: &str, path: &str) -> VolumeMount {
    VolumeMount {
        name: name.to_owned(),
        mount_path: path.to_owned(),
        read_only: Some(true),
        ..VolumeMount::default()
    }
}

fn secret_volume(name: &str, secret: &str) -> Volume {
    Volume {
        name: name.to_owned(),
        secret: Some(SecretVolumeSource {
            secret_name: Some(secret.to_owned()),
            default_mode: Some(MODE),
            ..SecretVolumeSource::default()
        }),
        ..Volume::default()
    }
}

fn volumes(rate_limit: &EnvoyGatewayRateLimit) -> Vec<Volume> {
    let mut volumes = vec![secret_volume("certs", CERTIFICATE_SECRET)];
    if let Some(redis) = &rate_limit.backend.redis
        && let Some(tls) = &redis.tls
        && let Some(certificate) = &tls.certificate_ref
    {
        volumes.push(secret_volume("redis-certs", &certificate.name));
    }
    if environment::has_metrics(rate_limit) {
        volumes.push(Volume {
            name: METRICS_CONFIG_MAP.to_owned(),
            config_map: Some(ConfigMapVolumeSource {
                name: METRICS_CONFIG_MAP.to_owned(),
                optional: Some(true),
                default_mode: Some(MODE),
                ..ConfigMapVolumeSource::default()
            }),
            ..Volume::default()
        });
    }
    volumes
}
