//! Checks our own CRDs: whether they exist, who manages them, and whether objects are stored in versions that the new
//! CRDs lack.

use std::collections::BTreeMap;

use gateway_api::kinds::ENVOY_GATEWAY;
use gateway_documents::pointer::{items_at, optional_string_at};
use gateway_install::{InstallKind, InstallObject, MANAGER};

use super::{InstallCheck, InstallPlan, managers};
use crate::installation::facts::{ClusterState, InstalledCrd};
use crate::installation::version::build_order;

/// Installed CRDs by name.
type CrdsByName<'f> = BTreeMap<&'f str, &'f InstalledCrd>;

pub(super) fn check(facts: &ClusterState, plan: &InstallPlan<'_>) -> Vec<InstallCheck> {
    // The check of the Gateway API reports that CRDs may not be listed.
    let Some(definitions) = &facts.definitions else {
        return Vec::new();
    };
    let installed: CrdsByName<'_> = definitions
        .iter()
        .filter(|(name, _)| name.ends_with(ENVOY_GATEWAY))
        .map(|(name, crd)| (name.as_str(), crd))
        .collect();

    let mut checks = check_stored_versions(&installed, plan);
    checks.extend(check_newer_than_plugin(&installed, plan));
    checks.extend(check_other_manager(&installed, facts, plan));
    checks
}

/// Fails for each CRD whose objects are stored in a version that the new CRD lacks.
fn check_stored_versions(installed: &CrdsByName<'_>, plan: &InstallPlan<'_>) -> Vec<InstallCheck> {
    let mut checks = Vec::new();
    for object in plan.objects {
        if object.kind != InstallKind::CustomResourceDefinition {
            continue;
        }
        let Some(crd) = installed.get(object.name.as_str()) else {
            continue;
        };
        let lost = lost_versions(crd, object);
        if !lost.is_empty() {
            let text = format!(
                "objects of {} are stored as {}, which this version doesn't support",
                object.name,
                lost.join(", ")
            );
            checks.push(InstallCheck::failed(text, "use a newer kubectl-gateway"));
        }
    }
    checks
}

/// Fails for the first CRD that a newer plugin installed.
fn check_newer_than_plugin(installed: &CrdsByName<'_>, plan: &InstallPlan<'_>) -> Option<InstallCheck> {
    for (name, crd) in installed {
        if is_ours(crd)
            && let Some(crd_version) = &crd.version
            && build_order(crd_version) > build_order(&plan.options.version)
        {
            return Some(InstallCheck::failed(
                format!("CRD {name} has version {crd_version}, newer than the plugin"),
                "use the kubectl-gateway of that version",
            ));
        }
    }
    None
}

/// Warns of CRDs that are kept because another tool manages them.
fn check_other_manager(
    installed: &CrdsByName<'_>,
    facts: &ClusterState,
    plan: &InstallPlan<'_>,
) -> Option<InstallCheck> {
    let foreign = installed.values().filter(|crd| !is_ours(crd)).count();
    if foreign == 0 || plan.replace_crds || plan.take_over {
        return None;
    }

    // With `crds.enabled: false` or the Helm chart, the CRDs are expected to have another owner.
    let are_disabled = plan.options.values.chart.flag("crds.enabled") == Some(false);
    let is_health_check_of_chart = facts.running.is_some() && managers::runs_chart(facts, plan);
    if are_disabled || is_health_check_of_chart || managers::is_health_check_for_other_manager(facts, plan) {
        return None;
    }
    Some(InstallCheck::warning(
        format!("{foreign} {ENVOY_GATEWAY} CRDs are not managed by kubectl gateway"),
        "they will be kept; --replace-crds replaces them, and keeps the objects",
    ))
}

/// Whether we manage the CRD.
fn is_ours(definition: &InstalledCrd) -> bool {
    definition.managed_by.as_deref() == Some(MANAGER)
}

/// The versions in which objects of the `installed` CRD are stored, and which its `replacement` doesn't have.
pub(super) fn lost_versions(installed: &InstalledCrd, replacement: &InstallObject) -> Vec<String> {
    let versions = items_at(&replacement.content, "/spec/versions");
    let kept: Vec<&str> = versions
        .iter()
        .filter_map(|version| optional_string_at(version, "/name"))
        .collect();

    let mut lost = installed.stored_versions.clone();
    lost.retain(|stored| !kept.contains(&stored.as_str()));
    lost
}
