//! The Deployment of a fleet.

use k8s_openapi::api::apps::v1::{Deployment, DeploymentSpec, DeploymentStrategy};

use crate::api::envoy_proxy::kubernetes_infra::KubernetesDeploymentSpec;
use crate::diagnostic::Diagnostic;
use crate::infra::fleet::Fleet;
use crate::infra::pod;

/// The Deployment of the fleet.
///
/// # Errors
/// When the pod template can't be built.
pub(in crate::infra) fn deployment(
    fleet: &Fleet<'_>,
    said: &KubernetesDeploymentSpec,
) -> Result<Deployment, Vec<Diagnostic>> {
    let KubernetesDeploymentSpec { patch: _, replicas, strategy, pod, container, init_containers, name } = said;
    let pod = pod.clone().unwrap_or_default();
    let container = container.clone().unwrap_or_default();
    let said = pod::PodSettings { pod: &pod, container: &container, init_containers };
    // With an HPA, setting replicas would undo its scaling on every apply.
    let replicas = replicas.filter(|_| fleet.kubernetes.envoy_hpa.is_none());
    Ok(Deployment {
        metadata: fleet.object_meta(name.as_deref()),
        spec: Some(DeploymentSpec {
            replicas,
            strategy: Some(strategy.clone().unwrap_or_else(|| DeploymentStrategy {
                type_: Some("RollingUpdate".to_owned()),
                ..DeploymentStrategy::default()
            })),
            selector: fleet.selector(),
            template: pod::template(fleet, &said)?,
            revision_history_limit: Some(10),
            progress_deadline_seconds: Some(600),
            ..DeploymentSpec::default()
        }),
        status: None,
    })
}
