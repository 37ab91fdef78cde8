//! Checks that the values suit the cluster's platform.

use gateway_install::values::Values;

use super::{InstallCheck, InstallPlan};
use crate::installation::facts::ClusterState;
use crate::installation::platform::{Platform, is_gke};

pub(super) fn check(facts: &ClusterState, plan: &InstallPlan<'_>) -> Vec<InstallCheck> {
    let values = &plan.options.values;
    let mut checks = Vec::new();
    checks.extend(check_restrictions(facts.platform, values));
    if is_gke(&facts.kubernetes_version) && values.query_groups.is_none() {
        checks.push(InstallCheck::warning(
            "on GKE, system:authenticated is any Google account: it could connect to the agent, though not read your objects",
            "list the groups that use `kubectl gateway` under `queryGroups` in --values",
        ));
    }
    checks
}

/// Whether `values` respect the restrictions of `platform`, if it has any.
fn check_restrictions(platform: Platform, values: &Values) -> Option<InstallCheck> {
    match platform {
        Platform::Other => None,
        Platform::OpenShift if values.fixed_user == Some(true) => Some(InstallCheck::warning(
            "OpenShift rejects pods with a fixed user ID unless a SecurityContextConstraint allows it",
            "set `fixedUser: false` in --values",
        )),
        Platform::OpenShift => Some(InstallCheck::passed(
            "OpenShift assigns the pods' user IDs (fixedUser: false)",
        )),
        Platform::GkeAutopilot if values.client_certificates == Some(true) => Some(InstallCheck::failed(
            "GKE Autopilot forbids the RoleBinding in kube-system that client certificates need",
            "set `clientCertificates: false` in --values",
        )),
        Platform::GkeAutopilot => Some(InstallCheck::passed(
            "GKE Autopilot: nothing is created in kube-system (clientCertificates: false)",
        )),
    }
}
