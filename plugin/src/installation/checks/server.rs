//! Whether the cluster is new enough.

use super::{InstallCheck, InstallPlan};
use crate::installation::facts::ClusterState;
use crate::installation::version::{OLDEST_KUBERNETES, Version, version};

/// The range of Kubernetes minor versions that Envoy Gateway 1.9 and this project are tested with.
const TESTED: (u64, u64) = (33, 36);

pub(super) fn check(facts: &ClusterState, plan: &InstallPlan<'_>) -> Vec<InstallCheck> {
    let server = facts.kubernetes_version.trim_start_matches('v');
    let check = match version(server) {
        None => InstallCheck::warning(
            format!("can't parse the Kubernetes version `{server}`"),
            "make sure that it is 1.30 or newer",
        ),
        Some(found) if found < OLDEST_KUBERNETES => InstallCheck::failed(
            format!("Kubernetes {server} is too old"),
            "Gateway API needs 1.30 or newer",
        ),
        Some(Version(1, minor, ..)) if (TESTED.0..=TESTED.1).contains(&minor) => {
            let count = plan.objects.len();
            let rights = if facts.denied.is_empty() && facts.running.is_none() {
                format!(", you may create all {count} objects")
            } else {
                String::new()
            };
            InstallCheck::passed(format!("Kubernetes 1.{minor}{rights}"))
        }
        Some(_) => InstallCheck::warning(
            format!("Kubernetes {server}"),
            format!("it should work, but only 1.{} to 1.{} are tested", TESTED.0, TESTED.1),
        ),
    };
    vec![check]
}
