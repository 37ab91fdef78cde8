//! Detects the tools that manage a control plane and would revert a change to it.

use gateway_shared::install::{InstallKind, MANAGED_BY, NAME};
use serde_json::Value;

use super::{InstallCheck, InstallPlan};
use crate::installation::facts::ClusterState;
use crate::installation::objects::{annotation, is_from_helm_chart, items_at, label, string_at};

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

impl Tool {
    /// The tool's name and, if `object` names it, the tool's own object. `None` if the tool left no trace on `object`.
    fn describe_if_managing(&self, object: &Value) -> Option<String> {
        for (key, owner_kind) in self.keys {
            if let Some(value) = label(object, key).or_else(|| annotation(object, key)) {
                // Argo CD's tracking ID is the Application's name, a colon and the object's key.
                let owner = value.split(':').next().unwrap_or(value);
                return Some(format!("{} ({owner_kind} {owner})", self.name));
            }
        }

        for entry in items_at(object, "/metadata/managedFields") {
            let field_manager = string_at(entry, "/manager").unwrap_or_default();
            if self
                .field_managers
                .iter()
                .any(|prefix| field_manager.starts_with(prefix))
            {
                return Some(self.name.to_owned());
            }
        }
        None
    }
}

/// The tool that manages an object, such as `Flux (HelmRelease eg)`.
pub fn manager(object: &Value) -> Option<String> {
    if let Some(tool) = TOOLS.iter().find_map(|tool| tool.describe_if_managing(object)) {
        return Some(tool);
    }

    // Helm's annotations stay after a take-over, but its label doesn't.
    if label(object, MANAGED_BY) != Some("Helm") {
        return None;
    }
    match annotation(object, "meta.helm.sh/release-name") {
        Some(release) => Some(format!("Helm (release {release})")),
        None => Some("Helm".to_owned()),
    }
}

/// The Deployment of the control plane that runs now.
pub(super) fn deployment<'a>(facts: &'a ClusterState, plan: &InstallPlan<'_>) -> Option<&'a Value> {
    facts.existing_in(&plan.options.namespace, InstallKind::Deployment, NAME)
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
