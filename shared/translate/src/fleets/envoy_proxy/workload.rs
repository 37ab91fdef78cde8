//! The kind of workload of merged EnvoyProxies: the more specific one chooses between a Deployment and a DaemonSet.

use gateway_api::envoy_proxy::EnvoyProxySpec;
use gateway_api::envoy_proxy::kubernetes_infra::{KubernetesDaemonSetSpec, KubernetesDeploymentSpec};

/// Converts the workload of `base` to the kind that `over` selects. It keeps the settings that apply to both kinds.
pub(super) fn adopt_kind(base: &mut EnvoyProxySpec, over: &EnvoyProxySpec) {
    let Some(base) = base.provider.as_mut().and_then(|provider| provider.kubernetes.as_mut()) else {
        return;
    };
    let Some(over) = over.provider.as_ref().and_then(|provider| provider.kubernetes.as_ref()) else {
        return;
    };
    match (&over.envoy_deployment, &over.envoy_daemon_set) {
        (None, Some(_)) => {
            if let Some(KubernetesDeploymentSpec {
                pod, container, name, ..
            }) = base.envoy_deployment.take()
            {
                base.envoy_daemon_set.get_or_insert(KubernetesDaemonSetSpec {
                    pod,
                    container,
                    name,
                    ..KubernetesDaemonSetSpec::default()
                });
            }
        }
        (Some(_), None) => {
            if let Some(KubernetesDaemonSetSpec {
                pod, container, name, ..
            }) = base.envoy_daemon_set.take()
            {
                base.envoy_deployment.get_or_insert(KubernetesDeploymentSpec {
                    pod,
                    container,
                    name,
                    ..KubernetesDeploymentSpec::default()
                });
            }
        }
        (None, None) | (Some(_), Some(_)) => {}
    }
}
