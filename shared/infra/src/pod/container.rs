//! What the containers of a pod have in common: environment, probes, resources, privileges.

use gateway_api::envoy_gateway::RuntimeFlag;
use gateway_api::envoy_proxy::kubernetes_infra::KubernetesContainerSpec;
use k8s_openapi::DeepMerge as _;
use k8s_openapi::api::core::v1::{
    Capabilities, ContainerPort, EnvVar, EnvVarSource, HTTPGetAction, ObjectFieldSelector, PodSecurityContext, Probe,
    ResourceRequirements, SeccompProfile, SecurityContext,
};
use k8s_openapi::apimachinery::pkg::api::resource::Quantity;
use k8s_openapi::apimachinery::pkg::util::intstr::IntOrString;

use crate::settings::InfraSettings;

/// The downward API variables with the proxy's namespace, pod name and zone.
pub(super) fn environment() -> Vec<EnvVar> {
    vec![
        variable_from_field("ENVOY_POD_NAMESPACE", "metadata.namespace"),
        variable_from_field("ENVOY_POD_NAME", "metadata.name"),
        variable_from_field(
            "ENVOY_SERVICE_ZONE",
            "metadata.annotations['topology.kubernetes.io/zone']",
        ),
    ]
}

/// An environment variable with the value of a field of the pod.
pub(crate) fn variable_from_field(name: &str, path: &str) -> EnvVar {
    EnvVar {
        name: name.to_owned(),
        value_from: Some(EnvVarSource {
            field_ref: Some(ObjectFieldSelector {
                api_version: Some("v1".to_owned()),
                field_path: path.to_owned(),
            }),
            ..EnvVarSource::default()
        }),
        ..EnvVar::default()
    }
}

/// An HTTP probe that runs every `period` seconds, with `failures` as its failure threshold.
pub(crate) fn probe(path: &str, port: u16, period: i32, failures: i32) -> Probe {
    Probe {
        http_get: Some(http_get(path, port)),
        timeout_seconds: Some(1),
        period_seconds: Some(period),
        success_threshold: Some(1),
        failure_threshold: Some(failures),
        ..Probe::default()
    }
}

/// A port that a container opens.
pub(crate) fn port(name: &str, number: u16) -> ContainerPort {
    ContainerPort {
        name: Some(name.to_owned()),
        container_port: i32::from(number),
        protocol: Some("TCP".to_owned()),
        ..ContainerPort::default()
    }
}

/// The image set in `configured`, or `default`. If only a repository is set, the tag is that of the default.
pub(crate) fn image(configured: &KubernetesContainerSpec, default: &str) -> String {
    if let Some(repository) = &configured.image_repository
        && !repository.is_empty()
    {
        let tag = default.rsplit_once(':').map_or("latest", |(_, tag)| tag);
        return format!("{repository}:{tag}");
    }
    match &configured.image {
        Some(image) if !image.is_empty() => image.clone(),
        _ => default.to_owned(),
    }
}

/// A request over plain HTTP that the kubelet makes.
pub(super) fn http_get(path: &str, port: u16) -> HTTPGetAction {
    HTTPGetAction {
        path: Some(path.to_owned()),
        port: IntOrString::Int(i32::from(port)),
        scheme: Some("HTTP".to_owned()),
        ..HTTPGetAction::default()
    }
}

/// CPU and memory requests, without limits.
pub(crate) fn requests(cpu: &str, memory: &str) -> ResourceRequirements {
    let amounts = [("cpu", cpu), ("memory", memory)];
    ResourceRequirements {
        requests: Some(
            amounts
                .into_iter()
                .map(|(name, amount)| (name.to_owned(), Quantity(amount.to_owned())))
                .collect(),
        ),
        ..ResourceRequirements::default()
    }
}

/// No privileges at all. The root file system stays writable, because Envoy creates log files and sockets.
pub(crate) fn unprivileged(settings: &InfraSettings) -> SecurityContext {
    let user = settings.file.runtime_flag(&RuntimeFlag::FixedUser).then_some(65532);
    SecurityContext {
        allow_privilege_escalation: Some(false),
        capabilities: Some(Capabilities {
            drop: Some(vec!["ALL".to_owned()]),
            ..Capabilities::default()
        }),
        privileged: Some(false),
        run_as_group: user,
        run_as_non_root: Some(true),
        run_as_user: user,
        seccomp_profile: Some(SeccompProfile {
            type_: "RuntimeDefault".to_owned(),
            ..SeccompProfile::default()
        }),
        ..SecurityContext::default()
    }
}

/// [`unprivileged`] with the fields of `written` on top. A default that contradicts a written field is left out, since
/// Kubernetes would refuse the pod. So is one that would override the user or group of `pod`.
pub(super) fn hardened(
    settings: &InfraSettings,
    written: Option<&SecurityContext>,
    pod: Option<&PodSecurityContext>,
) -> SecurityContext {
    let mut context = unprivileged(settings);
    let Some(written) = written else { return context };

    if written.privileged == Some(true) || adds_capability(written, "CAP_SYS_ADMIN") {
        context.allow_privilege_escalation = None;
    }

    let pod_user = pod.and_then(|pod| pod.run_as_user);
    if pod_user.is_some() {
        context.run_as_user = None;
    }
    if pod.is_some_and(|pod| pod.run_as_group.is_some()) {
        context.run_as_group = None;
    }
    if written.run_as_user.or(pod_user) == Some(0) {
        context.run_as_non_root = None;
    }

    let dropped = context
        .capabilities
        .as_ref()
        .and_then(|capabilities| capabilities.drop.clone());
    context.merge_from(written.clone());
    // A written list would replace `ALL`, and give back every capability that it doesn't name.
    context.capabilities.get_or_insert_default().drop = dropped;
    context
}

fn adds_capability(context: &SecurityContext, name: &str) -> bool {
    let added = context
        .capabilities
        .as_ref()
        .and_then(|capabilities| capabilities.add.as_ref());
    added.is_some_and(|added| added.iter().any(|capability| capability == name))
}
