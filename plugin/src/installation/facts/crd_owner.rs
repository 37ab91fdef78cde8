//! Finds out whether the platform owns the Gateway API CRDs, so that users can't or shouldn't change them.

use gateway_install::InstallKind;
use gateway_plugin_input::exit::Failure;
use kube::api::{Patch, PatchParams};
use serde_json::{Value, json};

use super::permissions::{is_allowed, permission};
use crate::cluster::Cluster;
use crate::installation::live::{self, DryRunResponse, Lookup};
use crate::installation::objects::{annotation, label};

/// The policy that comes with the Gateway API since 1.5.
pub const SAFE_UPGRADES: &str = "safe-upgrades.gateway.networking.k8s.io";

/// The policy with which OpenShift reserves the CRDs for its Ingress Operator.
const OPENSHIFT_POLICY: &str = "openshift-ingress-operator-gatewayapi-crd-admission";

/// The part of a platform that manages the Gateway API CRDs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CrdOwner {
    /// GKE.
    Gke,
    /// OpenShift's Ingress Operator.
    OpenShift,
    /// Kubernetes' add-on manager, which reverts changes.
    AddonManager,
    /// An unknown one, for which an admission rule refuses the changes of others.
    AdmissionRule,
}

impl CrdOwner {
    /// The owner that a CRD's metadata names.
    pub(super) fn from_metadata(crd: &Value) -> Option<Self> {
        if annotation(crd, "components.gke.io/component-name").is_some() {
            return Some(Self::Gke);
        }
        match label(crd, "addonmanager.kubernetes.io/mode")? {
            "EnsureExists" | "Ignore" => None,
            _ => Some(Self::AddonManager),
        }
    }

    /// The owner that admission rules show for the CRD `name`.
    pub(super) async fn from_admission(cluster: &Cluster, name: &str) -> Result<Option<Self>, Failure> {
        let policy = live::lookup(cluster, InstallKind::ValidatingAdmissionPolicy, None, OPENSHIFT_POLICY).await?;
        if let Lookup::Found(_) = policy {
            return Ok(Some(Self::OpenShift));
        }

        let kind = InstallKind::CustomResourceDefinition;
        if !is_allowed(cluster, &permission("patch", kind, None)).await? {
            return Ok(None);
        }
        let api = live::api(cluster, kind, None);
        let change = Patch::Merge(json!({ "metadata": { "annotations": { "kubectl-gateway/dry-run": "true" } } }));
        let response = live::dry_run(cluster, api.patch(name, &PatchParams::default().dry_run(), &change)).await?;
        Ok(match response {
            // That policy refuses old CRDs, but allows their upgrade.
            DryRunResponse::Rejected {
                code: 400 | 403 | 422,
                message,
            } if !message.contains(SAFE_UPGRADES) => Some(Self::AdmissionRule),
            DryRunResponse::Rejected { .. } | DryRunResponse::Accepted(_) => None,
        })
    }

    /// `GKE manages these CRDs`.
    pub fn statement(self) -> &'static str {
        match self {
            Self::Gke => "GKE manages these CRDs",
            Self::OpenShift => "OpenShift manages these CRDs",
            Self::AddonManager => "the cluster's add-on manager manages these CRDs",
            Self::AdmissionRule => "the platform manages these CRDs (an admission rule refuses changes)",
        }
    }

    /// What is printed instead of the advice to upgrade the CRDs.
    pub fn instead_of_upgrade(self) -> String {
        format!(
            "{}; the agent serves the kinds and fields that they have",
            self.statement()
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn metadata_names_an_owner_only_if_it_updates_the_crd() {
        let owner = |metadata: Value| CrdOwner::from_metadata(&json!({ "metadata": metadata }));
        let mode = |mode| json!({ "labels": { "addonmanager.kubernetes.io/mode": mode } });
        let gke = json!({ "annotations": { "components.gke.io/component-name": "gateway-api-crds" } });
        assert_eq!(owner(gke), Some(CrdOwner::Gke));
        assert_eq!(owner(mode("Reconcile")), Some(CrdOwner::AddonManager));
        assert_eq!(owner(mode("EnsureExists")), None);
        assert_eq!(owner(json!({})), None);
    }
}
