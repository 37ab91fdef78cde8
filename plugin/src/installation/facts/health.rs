//! The health of an installation: its agents, leader, certificates and proxies.

use gateway_api::any_object::AnyObject;
use gateway_api::kinds::ObjectKind;
use gateway_api::kubernetes::metadata::{ObjectKey, Timestamp};
use gateway_documents::pointer::optional_string_at;
use gateway_documents::reading::read;
use gateway_infra::rollout::{PodState, pod_readiness};
use gateway_install::{InstallKind, NAME, SECRETS, Validity, validity};
use gateway_plugin_input::exit::{Exit, Failure};
use gateway_reports::proxies::ProxyList;
use gateway_resources::decode;
use k8s_openapi::api::apps::v1::Deployment;
use k8s_openapi::api::core::v1::Pod;
use serde_json::Value;

use super::authorities::InstalledAuthorities;
use super::terminations::{self, AgentTermination};
use crate::cluster::Cluster;
use crate::installation::live;
use crate::installation::objects::{CONTROL_PLANE_SELECTOR, LEASE};
use crate::installation::skew::ComponentVersions;
use crate::installation::waiting::rollout::{RolloutProgress, progress};

/// A value, or the reason why it is unknown.
pub type ValueOrReason<T> = Result<T, String>;

/// The health of an installation.
#[derive(Clone, Debug)]
pub struct InstallationHealth {
    /// The rollout progress of the agent's Deployment; `None` if it doesn't exist.
    pub rollout: ValueOrReason<Option<RolloutProgress>>,
    /// The agents that stopped recently.
    pub terminations: ValueOrReason<Vec<AgentTermination>>,
    /// The leader; `None` if there is no Lease.
    pub leader: ValueOrReason<Option<Leader>>,
    /// How long the certificate of each Secret is valid; `None` where there is none.
    pub certificates: Vec<(&'static str, ValueOrReason<Option<Validity>>)>,
    /// The CA bundles of the installation; `None` if they weren't read.
    pub authorities: Option<InstalledAuthorities>,
    /// The version that the agent reports.
    pub agent_version: ValueOrReason<ComponentVersions>,
    /// The proxies.
    pub proxies: ValueOrReason<ProxyList>,
    /// The time, in seconds since 1970.
    pub now: i64,
}

/// The leader, according to the Lease.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Leader {
    /// Its pod and process; empty if it released the Lease.
    pub holder: String,
    /// When it last renewed the Lease, in seconds since 1970.
    pub renewed: i64,
    /// The lease duration, in seconds.
    pub lease_seconds: i64,
    /// Whether its pod is known to no longer run.
    pub is_gone: bool,
}

impl InstallationHealth {
    /// Reads the state of the installation in `namespace` from the API server. Doesn't query the agent.
    pub async fn gather(cluster: &Cluster, namespace: &str, now: i64) -> Self {
        let mut certificates = Vec::new();
        // The last one is a key and has no certificate.
        for name in SECRETS.iter().copied().take(SECRETS.len() - 1) {
            certificates.push((name, certificate(cluster, namespace, name).await.map_err(why)));
        }
        Self {
            rollout: agent_rollout(cluster, namespace).await.map_err(why),
            terminations: recent_terminations(cluster, namespace, now).await.map_err(why),
            leader: leader(cluster, namespace).await.map_err(why),
            certificates,
            authorities: Some(InstalledAuthorities::gather(cluster, namespace).await),
            agent_version: Err("it wasn't queried".to_owned()),
            proxies: Err("the agent wasn't queried".to_owned()),
            now,
        }
    }
}

fn why(failure: Failure) -> String {
    failure.short_reason()
}

async fn agent_pods(cluster: &Cluster, namespace: &str) -> Result<Vec<Pod>, Failure> {
    let request = live::list_typed(&cluster.client, namespace, CONTROL_PLANE_SELECTOR);
    cluster.request("list pods", request).await
}

async fn recent_terminations(cluster: &Cluster, namespace: &str, now: i64) -> Result<Vec<AgentTermination>, Failure> {
    let pods = agent_pods(cluster, namespace).await?;
    if terminations::recent(&pods, &[], now).is_empty() {
        return Ok(Vec::new());
    }
    // Without the Events, a failed probe is reported by its exit code.
    let request = live::list_typed(&cluster.client, namespace, "");
    let events = cluster.request("list events", request).await.unwrap_or_default();
    Ok(terminations::recent(&pods, &events, now))
}

async fn agent_rollout(cluster: &Cluster, namespace: &str) -> Result<Option<RolloutProgress>, Failure> {
    let Some(found) = live::get(cluster, InstallKind::Deployment, Some(namespace), NAME).await? else {
        return Ok(None);
    };
    let deployment: Deployment = read(&found)
        .map_err(|error| Failure::new(Exit::Undetermined, format!("can't parse Deployment {NAME}: {error}")))?;

    let rollout = match agent_pods(cluster, namespace).await {
        Ok(pods) => progress(&deployment, &pods),
        Err(failure) => progress_without_pods(&deployment, &failure),
    };
    Ok(Some(rollout))
}

/// The progress of `deployment` if listing its pods ended in `failure`. Only they show why a rollout waits.
fn progress_without_pods(deployment: &Deployment, failure: &Failure) -> RolloutProgress {
    match progress(deployment, &[]) {
        RolloutProgress::Waiting(message) => {
            RolloutProgress::Waiting(format!("{message} (pods not checked: {})", failure.short_reason()))
        }
        ready @ RolloutProgress::Ready(_) => ready,
    }
}

async fn leader(cluster: &Cluster, namespace: &str) -> Result<Option<Leader>, Failure> {
    let Some(lease) = live::get(cluster, InstallKind::Lease, Some(namespace), LEASE).await? else {
        return Ok(None);
    };
    let mut leader = Leader::from_lease(&lease);

    // The pods are listed after the Lease is read, so that a new holder is among them. Without them the Lease decides
    // alone, and shows a holder that is gone once it expires.
    if let Ok(pods) = agent_pods(cluster, namespace).await {
        let holder = pods
            .iter()
            .find(|pod| pod.metadata.name.as_deref() == Some(leader.pod()));
        leader.is_gone = holder.is_none_or(|pod| matches!(pod_readiness(pod).state, PodState::Ended { .. }));
    }
    Ok(Some(leader))
}

impl Leader {
    /// Reads a Lease. One without a valid time counts as expired.
    pub fn from_lease(lease: &Value) -> Self {
        let renew_time = optional_string_at(lease, "/spec/renewTime").unwrap_or_default();
        let duration = lease.pointer("/spec/leaseDurationSeconds").and_then(Value::as_i64);
        Self {
            holder: optional_string_at(lease, "/spec/holderIdentity")
                .unwrap_or_default()
                .to_owned(),
            renewed: renew_time.parse::<Timestamp>().map_or(0, |time| time.unix_seconds()),
            lease_seconds: duration.unwrap_or(0),
            is_gone: false,
        }
    }

    /// The name of the holder's pod.
    pub fn pod(&self) -> &str {
        self.holder.split('_').next().unwrap_or_default()
    }
}

async fn certificate(cluster: &Cluster, namespace: &str, name: &str) -> Result<Option<Validity>, Failure> {
    let Some(found) = live::object(cluster, ObjectKind::Secret, &ObjectKey::new(namespace, name)).await? else {
        return Ok(None);
    };
    let Ok(AnyObject::Secret(secret)) = decode::object(ObjectKind::Secret, &found) else {
        return Err(Failure::new(Exit::Undetermined, format!("can't parse Secret {name}")));
    };
    Ok(secret.value("tls.crt").and_then(validity))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::installation::fake_cluster::{response, with_handler};

    /// A cluster that answers each request with `object`, and forbids listing pods.
    fn cluster_with(object: Value) -> Cluster {
        with_handler(move |request| {
            if request.uri().path().ends_with("/pods") {
                let status =
                    json!({"kind": "Status", "apiVersion": "v1", "metadata": {}, "status": "Failure", "code": 403});
                return response(403, status.to_string());
            }
            response(200, object.to_string())
        })
    }

    #[tokio::test]
    async fn waiting_rollout_says_that_forbidden_pods_were_not_checked() {
        let cluster = cluster_with(json!({"metadata": {"name": NAME}}));
        let message = "0 of 1 replicas ready (pods not checked: you may not list pods)";
        assert_eq!(
            agent_rollout(&cluster, "gw").await.unwrap(),
            Some(RolloutProgress::Waiting(message.to_owned()))
        );
    }

    #[tokio::test]
    async fn deployment_or_secret_that_cannot_be_parsed_is_a_failure() {
        let cluster = cluster_with(json!({"metadata": {"name": NAME}, "spec": {"replicas": "one"}, "data": 1}));
        let failure = agent_rollout(&cluster, "gw").await.unwrap_err().to_string();
        assert!(failure.starts_with("can't parse Deployment"), "{failure}");
        let failure = certificate(&cluster, "gw", NAME).await.unwrap_err().to_string();
        assert!(failure.starts_with("can't parse Secret"), "{failure}");
    }
}
