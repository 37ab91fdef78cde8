//! The kind of workload of merged EnvoyProxies: the more specific one chooses between a Deployment and a DaemonSet.

use gateway_api::envoy_proxy::EnvoyProxySpec;
use gateway_api::envoy_proxy::kubernetes_infra::{KubernetesDaemonSetSpec, KubernetesDeploymentSpec};
use gateway_api::envoy_proxy::provider::EnvoyProxyKubernetesProvider;

/// Converts the workload of `base` to the kind that `over` selects. It keeps the settings that apply to both kinds.
pub(super) fn adopt_kind(base: &mut EnvoyProxySpec, over: &EnvoyProxySpec) {
    let Some(base) = base.provider.as_mut().and_then(|provider| provider.kubernetes.as_mut()) else {
        return;
    };
    let Some(over) = over.provider.as_ref().and_then(|provider| provider.kubernetes.as_ref()) else {
        return;
    };
    match (&over.envoy_deployment, &over.envoy_daemon_set) {
        (None, Some(_)) => convert_to_daemon_set(base),
        (Some(_), None) => convert_to_deployment(base),
        (None, None) | (Some(_), Some(_)) => {}
    }
}

fn convert_to_daemon_set(provider: &mut EnvoyProxyKubernetesProvider) {
    let Some(deployment) = provider.envoy_deployment.take() else {
        return;
    };
    provider.envoy_daemon_set.get_or_insert(KubernetesDaemonSetSpec {
        pod: deployment.pod,
        container: deployment.container,
        name: deployment.name,
        ..KubernetesDaemonSetSpec::default()
    });
}

fn convert_to_deployment(provider: &mut EnvoyProxyKubernetesProvider) {
    let Some(daemon_set) = provider.envoy_daemon_set.take() else {
        return;
    };
    provider.envoy_deployment.get_or_insert(KubernetesDeploymentSpec {
        pod: daemon_set.pod,
        container: daemon_set.container,
        name: daemon_set.name,
        ..KubernetesDeploymentSpec::default()
    });
}
