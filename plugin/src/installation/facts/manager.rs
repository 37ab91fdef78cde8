//! Who manages an installation: the plugin, or a tool such as Helm. Advice on repairs and upgrades depends on it.

use std::fmt;

use gateway_documents::pointer::{items_at, optional_string_at};
use gateway_install::{InstallKind, MANAGED_BY, NAME};
use gateway_plugin_input::exit::Failure;
use serde_json::Value;

use crate::cluster::Cluster;
use crate::installation::live::{self, Lookup};
use crate::installation::objects::{annotation, label};

/// A tool, and the traces that it leaves on the objects that it applies.
struct Tool {
    name: &'static str,
    /// What makes it apply its objects again.
    reapply: &'static str,
    /// Labels or annotations whose value names the tool's own object, and the kind of that object.
    keys: &'static [(&'static str, &'static str)],
    /// The prefixes of its field managers.
    field_managers: &'static [&'static str],
}

/// The tools that run or replace Helm. Their objects may have Helm's labels too.
const TOOLS: &[Tool] = &[
    Tool {
        name: "Flux",
        reapply: "reconcile",
        keys: &[
            ("helm.toolkit.fluxcd.io/name", "HelmRelease"),
            ("kustomize.toolkit.fluxcd.io/name", "Kustomization"),
        ],
        field_managers: &["helm-controller", "kustomize-controller"],
    },
    Tool {
        name: "Argo CD",
        reapply: "sync",
        keys: &[
            ("argocd.argoproj.io/tracking-id", "Application"),
            ("argocd.argoproj.io/instance", "Application"),
        ],
        field_managers: &["argocd-controller", "argocd-application-controller"],
    },
    Tool {
        name: "Terraform",
        reapply: "apply",
        keys: &[],
        field_managers: &["terraform-provider-", "Terraform"],
    },
];

/// A tool other than the plugin that manages an object. It displays as `Flux (HelmRelease eg)`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ManagingTool {
    name: &'static str,
    reapply: &'static str,
    /// The kind and name of the tool's own object, such as `HelmRelease eg`, if the managed object names it.
    release: Option<String>,
}

impl ManagingTool {
    /// The tool that manages `object`, if one left a trace on it.
    pub fn of(object: &Value) -> Option<Self> {
        if let Some(tool) = TOOLS.iter().find_map(|tool| Self::if_managing(tool, object)) {
            return Some(tool);
        }

        // Helm's annotations stay after a take-over, but its label doesn't.
        if label(object, MANAGED_BY) != Some("Helm") {
            return None;
        }
        Some(Self {
            name: "Helm",
            reapply: "upgrade",
            release: annotation(object, "meta.helm.sh/release-name").map(|name| format!("release {name}")),
        })
    }

    fn if_managing(tool: &Tool, object: &Value) -> Option<Self> {
        let with_release = |release| Self {
            name: tool.name,
            reapply: tool.reapply,
            release,
        };
        for (key, owner_kind) in tool.keys {
            if let Some(value) = label(object, key).or_else(|| annotation(object, key)) {
                // Argo CD's tracking ID is the Application's name, a colon and the object's key.
                let owner = value.split(':').next().unwrap_or(value);
                return Some(with_release(Some(format!("{owner_kind} {owner}"))));
            }
        }

        for entry in items_at(object, "/metadata/managedFields") {
            let field_manager = optional_string_at(entry, "/manager").unwrap_or_default();
            if tool
                .field_managers
                .iter()
                .any(|prefix| field_manager.starts_with(prefix))
            {
                return Some(with_release(None));
            }
        }
        None
    }

    /// `the Flux HelmRelease eg`.
    pub fn release(&self) -> String {
        match &self.release {
            Some(release) => format!("the {} {release}", self.name),
            None => format!("the agent's release in {}", self.name),
        }
    }
}

impl fmt::Display for ManagingTool {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.release {
            Some(release) => write!(f, "{} ({release})", self.name),
            None => f.write_str(self.name),
        }
    }
}

/// Who manages an agent.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum AgentManager {
    /// This plugin.
    Plugin,
    /// Another tool. The plugin's `install` and `upgrade` would take the objects from it.
    Tool(ManagingTool),
    /// Unknown, because the user may not get the agent's Deployment. Then they can't change it either.
    Hidden,
    /// The agent runs outside a cluster, or is reached by its address.
    Standalone,
}

impl AgentManager {
    /// The manager of the agent with this `deployment`.
    pub fn of(deployment: Lookup<&Value>) -> Self {
        match deployment {
            Lookup::Found(deployment) => ManagingTool::of(deployment).map_or(Self::Plugin, Self::Tool),
            Lookup::Absent => Self::Plugin,
            Lookup::Forbidden => Self::Hidden,
        }
    }

    /// Reads the manager of the agent in `namespace` from its Deployment.
    ///
    /// # Errors
    /// When the API server doesn't answer, or fails.
    pub async fn read(cluster: &Cluster, namespace: &str) -> Result<Self, Failure> {
        let deployment = live::lookup(cluster, InstallKind::Deployment, Some(namespace), NAME).await?;
        Ok(Self::of(deployment.as_ref()))
    }

    /// How to restore the missing objects of the installation.
    pub fn reapply(&self) -> String {
        match self {
            Self::Plugin => "kubectl gateway upgrade".to_owned(),
            Self::Tool(tool) => format!("{} {}", tool.reapply, tool.release()),
            Self::Hidden | Self::Standalone => {
                "ask an administrator to upgrade or sync the agent's installation".to_owned()
            }
        }
    }

    /// How to move the installation to the plugin's version.
    pub fn upgrade(&self) -> String {
        match self {
            Self::Plugin => "run `kubectl gateway upgrade`".to_owned(),
            Self::Tool(tool) => format!("upgrade {} to the plugin's version", tool.release()),
            Self::Hidden => {
                "ask a cluster administrator to upgrade it, or use the kubectl-gateway of its version".to_owned()
            }
            Self::Standalone => "run the gateway-agent of the plugin's version".to_owned(),
        }
    }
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
            assert_eq!(
                ManagingTool::of(&json!({ "metadata": metadata }))
                    .map(|found| found.to_string())
                    .as_deref(),
                tool,
                "{metadata}"
            );
        }
    }
}
