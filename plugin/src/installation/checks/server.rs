//! Whether the cluster is new enough.

use super::{InstallCheck, InstallPlan};
use crate::installation::facts::ClusterState;
use crate::installation::version::{OLDEST_KUBERNETES, Version, version};

/// The minor versions of Kubernetes that get no warning. docs/reference/versions.md says which of them the tests run on.
const OLDEST_REVIEWED: u64 = 33;
const NEWEST_REVIEWED: u64 = 38;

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
        Some(Version(1, minor, ..)) if (OLDEST_REVIEWED..=NEWEST_REVIEWED).contains(&minor) => {
            let mut text = format!("Kubernetes 1.{minor}");
            let is_preflight = facts.running.is_none();
            if is_preflight && facts.denied.is_empty() {
                text += &format!(", you may create all {} objects", plan.objects.len());
            }
            InstallCheck::passed(text)
        }
        Some(_) => InstallCheck::warning(
            format!("Kubernetes {server}"),
            format!("it should work, but only 1.{OLDEST_REVIEWED} to 1.{NEWEST_REVIEWED} are tested or reviewed"),
        ),
    };
    vec![check]
}
