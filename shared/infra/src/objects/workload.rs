//! The Deployment or DaemonSet of a fleet.

use gateway_api::diagnostic::Diagnostic;
use gateway_api::envoy_proxy::kubernetes_infra::{KubernetesDaemonSetSpec, KubernetesDeploymentSpec};
use k8s_openapi::api::apps::v1::{
    DaemonSet, DaemonSetSpec, DaemonSetUpdateStrategy, Deployment, DeploymentSpec, DeploymentStrategy,
};

use crate::fleet::FleetSpec;
use crate::pod;

/// The DaemonSet of the fleet.
///
/// # Errors
/// When the pod template can't be built.
pub(crate) fn daemon_set(
    fleet: &FleetSpec<'_>,
    configured: &KubernetesDaemonSetSpec,
) -> Result<DaemonSet, Vec<Diagnostic>> {
    let KubernetesDaemonSetSpec {
        patch: _,
        strategy,
        pod,
        container,
        name,
    } = configured;
    let pod = pod.clone().unwrap_or_default();
    let container = container.clone().unwrap_or_default();
    let configured = pod::PodSettings {
        pod: &pod,
        container: &container,
        init_containers: &[],
    };
    Ok(DaemonSet {
        metadata: fleet.object_meta(name.as_deref()),
        spec: Some(DaemonSetSpec {
            selector: fleet.selector(),
            update_strategy: Some(strategy.clone().unwrap_or_else(|| DaemonSetUpdateStrategy {
                type_: Some("RollingUpdate".to_owned()),
                ..DaemonSetUpdateStrategy::default()
            })),
            template: pod::template(fleet, &configured)?,
            ..DaemonSetSpec::default()
        }),
        status: None,
    })
}

/// The Deployment of the fleet.
///
/// # Errors
/// When the pod template can't be built.
pub(crate) fn deployment(
    fleet: &FleetSpec<'_>,
    configured: &KubernetesDeploymentSpec,
) -> Result<Deployment, Vec<Diagnostic>> {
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
    let configured = pod::PodSettings {
        pod: &pod,
        container: &container,
        init_containers,
    };
    // With an HPA, setting replicas would undo its scaling on every apply.
    let replicas = if fleet.kubernetes.envoy_hpa.is_some() {
        None
    } else {
        *replicas
    };
    Ok(Deployment {
        metadata: fleet.object_meta(name.as_deref()),
        spec: Some(DeploymentSpec {
            replicas,
            strategy: Some(strategy.clone().unwrap_or_else(|| DeploymentStrategy {
                type_: Some("RollingUpdate".to_owned()),
                ..DeploymentStrategy::default()
            })),
            selector: fleet.selector(),
            template: pod::template(fleet, &configured)?,
            revision_history_limit: Some(10),
            progress_deadline_seconds: Some(600),
            ..DeploymentSpec::default()
        }),
        status: None,
    })
}
