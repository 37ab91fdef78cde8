//! Checks our own CRDs: whether they exist, who manages them, and whether objects are stored in versions that the new
//! CRDs lack.

use gateway_shared::api::kinds::ENVOY_GATEWAY;
use gateway_shared::install::{InstallKind, InstallObject, MANAGER};
use serde_json::Value;

use super::{InstallCheck, InstallPlan, managers};
use crate::installation::facts::{ClusterState, InstalledCrd};
use crate::installation::version::version;

pub(super) fn check(facts: &ClusterState, plan: &InstallPlan<'_>) -> Vec<InstallCheck> {
    let Some(definitions) = &facts.definitions else {
        return Vec::new();
    };
    let there: Vec<(&String, &InstalledCrd)> = definitions
        .iter()
        .filter(|(name, _)| name.ends_with(ENVOY_GATEWAY))
        .collect();
    let mut checks: Vec<InstallCheck> = ours(plan)
        .filter_map(|object| {
            let lost = lost_versions(definitions.get(&object.name)?, object);
            (!lost.is_empty()).then(|| {
                InstallCheck::failed(
                    format!(
                        "objects of {} are stored as {}, which this version doesn't support",
                        object.name,
                        lost.join(", ")
                    ),
                    "use a newer kubectl-gateway",
                )
            })
        })
        .collect();
    let newer = there.iter().find(|(_, definition)| {
        is_ours(definition) && definition.version.as_deref().and_then(version) > version(&plan.options.version)
    });
    if let Some((name, definition)) = newer {
        checks.push(InstallCheck::failed(
            format!(
                "CRD {name} has version {}, newer than the plugin",
                definition.version.as_deref().unwrap_or_default()
            ),
            "use the kubectl-gateway of that version",
        ));
    }
    let foreign = there.iter().filter(|(_, definition)| !is_ours(definition)).count();
    // With the Helm chart or `crds.enabled: false`, the CRDs are expected to have another owner.
    let is_expected = plan.options.values.chart.flag("crds.enabled") == Some(false)
        || facts.running.is_some() && managers::runs_chart(facts, plan);
    if foreign > 0 && !plan.replace_crds && !plan.take_over && !is_expected {
        checks.push(InstallCheck::warning(
            format!("{foreign} {ENVOY_GATEWAY} CRDs are not managed by kubectl gateway"),
            "they will be kept; --replace-crds replaces them, and keeps the objects",
        ));
    }
    checks
}

/// Our own CRDs among the objects to apply.
fn ours<'a>(plan: &InstallPlan<'a>) -> impl Iterator<Item = &'a InstallObject> {
    plan.objects
        .iter()
        .filter(|object| object.kind == InstallKind::CustomResourceDefinition && object.name.ends_with(ENVOY_GATEWAY))
}

/// Whether we manage the CRD.
fn is_ours(definition: &InstalledCrd) -> bool {
    definition.managed_by.as_deref() == Some(MANAGER)
}

/// Versions in which objects are stored, and which `object` doesn't have.
pub(super) fn lost_versions(there: &InstalledCrd, object: &InstallObject) -> Vec<String> {
    let versions = object.content.pointer("/spec/versions").and_then(Value::as_array);
    let known: Vec<&str> = versions
        .into_iter()
        .flatten()
        .filter_map(|version| version.get("name").and_then(Value::as_str))
        .collect();
    there
        .stored_versions
        .iter()
        .filter(|stored| !known.contains(&stored.as_str()))
        .cloned()
        .collect()
}
