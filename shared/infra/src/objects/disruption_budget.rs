//! The PodDisruptionBudget of a fleet.

use gateway_api::envoy_proxy::kubernetes_infra::KubernetesPodDisruptionBudgetSpec;
use k8s_openapi::api::policy::v1::{PodDisruptionBudget, PodDisruptionBudgetSpec};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use k8s_openapi::apimachinery::pkg::util::intstr::IntOrString;

use crate::fleet::FleetSpec;

/// The PodDisruptionBudget of the fleet; `None` if `minAvailable`, `maxUnavailable` and `patch` are all unset.
pub(crate) fn disruption_budget(
    fleet: &FleetSpec<'_>,
    configured: &KubernetesPodDisruptionBudgetSpec,
) -> Option<PodDisruptionBudget> {
    let KubernetesPodDisruptionBudgetSpec {
        min_available,
        max_unavailable,
        patch,
        name,
    } = configured;
    if min_available.is_none() && max_unavailable.is_none() && patch.is_none() {
        return None;
    }
    let max_unavailable = max_unavailable.clone().filter(|_| min_available.is_none());
    let default_minimum = max_unavailable.is_none().then_some(IntOrString::Int(0));
    Some(PodDisruptionBudget {
        metadata: ObjectMeta {
            annotations: None,
            labels: Some(fleet.selector_labels()),
            ..fleet.object_meta(name.as_deref())
        },
        spec: Some(PodDisruptionBudgetSpec {
            selector: Some(fleet.selector()),
            min_available: min_available.clone().or(default_minimum),
            max_unavailable,
            ..PodDisruptionBudgetSpec::default()
        }),
        status: None,
    })
}
