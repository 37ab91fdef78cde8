//! Detects the tools that manage a control plane and would revert a change to it.

use gateway_shared::install::{InstallKind, MANAGED_BY, NAME};
use serde_json::Value;

use super::{InstallCheck, InstallPlan};
use crate::installation::facts::ClusterState;
use crate::installation::objects::is_from_helm_chart;

/// A tool, and the traces that it leaves on the objects that it applies.
struct Tool {
    name: &'static str,
    /// Labels or annotations whose value names the tool's own object, and the kind of that object.
    keys: &'static [(&'static str, &'static str)],
    /// The prefixes of its field managers.
    field_managers: &'static [&'static str],
}

/// The tools that run or replace Helm. Their objects may have Helm's labels too.
const TOOLS: &[Tool] = &[
    Tool {
        name: "Flux",
        keys: &[
            ("helm.toolkit.fluxcd.io/name", "HelmRelease"),
            ("kustomize.toolkit.fluxcd.io/name", "Kustomization"),
        ],
        field_managers: &["helm-controller", "kustomize-controller"],
    },
    Tool {
        name: "Argo CD",
        keys: &[
            ("argocd.argoproj.io/tracking-id", "Application"),
            ("argocd.argoproj.io/instance", "Application"),
        ],
        field_managers: &["argocd-controller", "argocd-application-controller"],
    },
    Tool {
        name: "Terraform",
        keys: &[],
        field_managers: &["terraform-provider-", "Terraform"],
    },
];

/// The tool that manages an object, such as `Flux (HelmRelease eg)`.
pub fn manager(object: &Value) -> Option<String> {
    let text = |map: &str, key: &str| object.get("metadata")?.get(map)?.get(key)?.as_str();
    let entries = object.pointer("/metadata/managedFields").and_then(Value::as_array);
    let writers: Vec<&str> = entries
        .into_iter()
        .flatten()
        .filter_map(|it| it.get("manager")?.as_str())
        .collect();
    let found = TOOLS.iter().find_map(
        |Tool {
             name,
             keys,
             field_managers,
         }| {
            let named = keys.iter().find_map(|(key, kind)| {
                // Argo CD's tracking ID is the Application's name, a colon and the object's key.
                let owner = text("labels", key)
                    .or_else(|| text("annotations", key))?
                    .split(':')
                    .next()?;
                Some(format!("{name} ({kind} {owner})"))
            });
            let wrote = writers
                .iter()
                .any(|writer| field_managers.iter().any(|prefix| writer.starts_with(prefix)));
            named.or_else(|| wrote.then(|| (*name).to_owned()))
        },
    );
    // Helm's annotations stay after a take-over, but its label doesn't.
    let helm = (text("labels", MANAGED_BY) == Some("Helm")).then(|| {
        text("annotations", "meta.helm.sh/release-name")
            .map_or_else(|| "Helm".to_owned(), |release| format!("Helm (release {release})"))
    });
    found.or(helm)
}

/// The Deployment of the control plane that runs now.
fn deployment<'a>(facts: &'a ClusterState, plan: &InstallPlan<'_>) -> Option<&'a Value> {
    facts.existing.get(&(
        InstallKind::Deployment,
        Some(plan.options.namespace.clone()),
        NAME.to_owned(),
    ))
}

/// Whether the agent's Helm chart installed the control plane that runs now.
pub(super) fn runs_chart(facts: &ClusterState, plan: &InstallPlan<'_>) -> bool {
    deployment(facts, plan).is_some_and(is_from_helm_chart)
}

/// Warns if another tool manages the control plane.
pub(super) fn check(facts: &ClusterState, plan: &InstallPlan<'_>) -> Vec<InstallCheck> {
    let Some(tool) = deployment(facts, plan).and_then(manager) else {
        return Vec::new();
    };
    let instead = if runs_chart(facts, plan) {
        "change the values of the Helm chart instead, or remove the release from that tool"
    } else {
        "switch that tool to the agent's Helm chart instead"
    };
    vec![InstallCheck::warning(
        format!("{tool} manages Deployment {NAME}, and can revert these changes"),
        format!("{instead} (docs/operating/helm.md)"),
    )]
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn tools_are_recognized_by_labels_annotations_and_field_managers() {
        let release = json!({ "meta.helm.sh/release-name": "eg" });
        let helm = json!({ MANAGED_BY: "Helm" });
        let wrote = |name: &str| json!({ "labels": helm, "managedFields": [{ "manager": name }] });
        for (metadata, tool) in [
            (
                json!({ "labels": helm, "annotations": release }),
                Some("Helm (release eg)"),
            ),
            (
                json!({ "labels": { MANAGED_BY: "kubectl-gateway" }, "annotations": release }),
                None,
            ),
            (
                json!({ "labels": { MANAGED_BY: "Helm", "helm.toolkit.fluxcd.io/name": "eg" } }),
                Some("Flux (HelmRelease eg)"),
            ),
            (
                json!({ "annotations": { "argocd.argoproj.io/tracking-id": "edge:apps/Deployment:gw/envoy-gateway" } }),
                Some("Argo CD (Application edge)"),
            ),
            (wrote("argocd-controller"), Some("Argo CD")),
            (wrote("terraform-provider-helm_v3.0.2_x5"), Some("Terraform")),
            (wrote("kube-controller-manager"), Some("Helm")),
        ] {
            assert_eq!(manager(&json!({ "metadata": metadata })).as_deref(), tool, "{metadata}");
        }
    }
}
