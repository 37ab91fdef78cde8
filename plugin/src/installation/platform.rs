//! Detects Kubernetes distributions that restrict what an installation may do.

use gateway_documents::reading;
use gateway_install::TUNNEL_PORT;
use gateway_install::values::Values;
use gateway_plugin_input::exit::Failure;
use serde_json::json;

use crate::cluster::Cluster;

/// The distribution that a cluster runs.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Platform {
    /// One without known restrictions.
    #[default]
    Other,
    /// OpenShift, which assigns user IDs to pods.
    OpenShift,
    /// GKE Autopilot, where nothing may be written in `kube-system`.
    GkeAutopilot,
}

impl Platform {
    /// Recognizes the platform by its API groups.
    ///
    /// # Errors
    /// When they can't be listed.
    pub async fn detect(cluster: &Cluster) -> Result<Self, Failure> {
        let list = cluster
            .request("list the API groups", cluster.client.list_api_groups())
            .await?;
        for group in &list.groups {
            match group.name.as_str() {
                "security.openshift.io" => return Ok(Self::OpenShift),
                "auto.gke.io" => return Ok(Self::GkeAutopilot),
                _ => {}
            }
        }
        Ok(Self::Other)
    }

    /// The values that the platform needs. The user's values override them.
    pub fn values(self) -> Values {
        match self {
            Self::Other => Values::default(),
            Self::OpenShift => Values {
                fixed_user: Some(false),
                ..Values::default()
            },
            Self::GkeAutopilot => Values {
                client_certificates: Some(false),
                ..Values::default()
            },
        }
    }
}

/// Whether the API server with this version is GKE's, with or without Autopilot.
pub fn is_gke(kubernetes_version: &str) -> bool {
    kubernetes_version.contains("-gke")
}

/// The values that every GKE cluster gets. The firewall of a private one blocks the webhook's usual port.
pub fn gke_values() -> Values {
    // Any map is valid for the chart's keys.
    reading::read(&json!({ "topologyInjector": { "port": TUNNEL_PORT } })).unwrap_or_default()
}

#[cfg(test)]
mod tests {

    use super::*;
    use crate::installation::fake_cluster::{response, with_handler};

    #[tokio::test]
    async fn platforms_are_recognized_by_their_api_groups() {
        for (group, platform) in [
            ("apps", Platform::Other),
            ("security.openshift.io", Platform::OpenShift),
            ("auto.gke.io", Platform::GkeAutopilot),
        ] {
            let list = json!({"apiVersion": "v1", "kind": "APIGroupList", "groups": [{"name": group, "versions": []}]});
            assert_eq!(
                Platform::detect(&with_handler(move |_| response(200, list.to_string())))
                    .await
                    .unwrap(),
                platform
            );
        }
    }

    #[tokio::test]
    async fn platform_detection_fails_if_api_groups_cannot_be_listed() {
        let cluster = with_handler(|_| response(500, "out of order"));
        let failure = Platform::detect(&cluster).await.unwrap_err().to_string();
        assert!(failure.starts_with("can't list the API groups"), "{failure}");
    }

    #[test]
    fn webhook_on_gke_uses_the_port_that_its_firewall_allows() {
        assert!(is_gke("v1.34.1-gke.1829001") && !is_gke("v1.34.1-eks-113cf36"));
        assert_eq!(gke_values().webhook_port(), 10250);
    }
}
