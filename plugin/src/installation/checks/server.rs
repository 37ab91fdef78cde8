//! Whether the cluster is new enough.

use super::{InstallCheck, InstallPlan};
use crate::installation::facts::ClusterState;
use crate::installation::version::{OLDEST_KUBERNETES, Version, version};

/// The oldest and the newest minor version of Kubernetes that Envoy Gateway 1.9 and this project are tested with.
const OLDEST_TESTED: u64 = 33;
const NEWEST_TESTED: u64 = 36;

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
        Some(Version(1, minor, ..)) if (OLDEST_TESTED..=NEWEST_TESTED).contains(&minor) => {
            let mut text = format!("Kubernetes 1.{minor}");
            let is_preflight = facts.running.is_none();
            if is_preflight && facts.denied.is_empty() {
                text += &format!(", you may create all {} objects", plan.objects.len());
            }
            InstallCheck::passed(text)
        }
        Some(_) => InstallCheck::warning(
            format!("Kubernetes {server}"),
            format!("it should work, but only 1.{OLDEST_TESTED} to 1.{NEWEST_TESTED} are tested"),
        ),
    };
    vec![check]
}
