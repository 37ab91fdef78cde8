//! The health of an installation: its agents, leader, certificates and proxies.

use gateway_shared::api::any_object::AnyObject;
use gateway_shared::api::kinds::ObjectKind;
use gateway_shared::api::kubernetes::metadata::{ObjectKey, Timestamp};
use gateway_shared::install::{InstallKind, NAME, SECRETS, Validity, validity};
use gateway_shared::reading::read;
use gateway_shared::reports::proxies::ProxyList;
use gateway_shared::resources::decode;
use k8s_openapi::api::apps::v1::Deployment;
use k8s_openapi::api::core::v1::Pod;
use serde_json::Value;

use crate::cluster::Cluster;
use crate::exit::Failure;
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
    /// The leader; `None` if there is no Lease.
    pub leader: ValueOrReason<Option<Leader>>,
    /// How long the certificate of each Secret is valid; `None` where there is none.
    pub certificates: Vec<(&'static str, ValueOrReason<Option<Validity>>)>,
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
            rollout: agents(cluster, namespace).await.map_err(why),
            leader: leader(cluster, namespace).await.map_err(why),
            certificates,
            agent_version: Err("it wasn't queried".to_owned()),
            proxies: Err("the agent wasn't queried".to_owned()),
            now,
        }
    }
}

fn why(failure: Failure) -> String {
    failure.to_string()
}

async fn agents(cluster: &Cluster, namespace: &str) -> Result<Option<RolloutProgress>, Failure> {
    let Some(found) = live::get(cluster, InstallKind::Deployment, Some(namespace), NAME).await? else {
        return Ok(None);
    };
    let deployment: Deployment = read(&found).unwrap_or_default();
    let pods = live::list_typed::<Pod>(&cluster.client, namespace, CONTROL_PLANE_SELECTOR);
    let pods = cluster.request("list pods", pods).await.unwrap_or_default();
    Ok(Some(progress(&deployment, &pods)))
}

async fn leader(cluster: &Cluster, namespace: &str) -> Result<Option<Leader>, Failure> {
    let found = live::get(cluster, InstallKind::Lease, Some(namespace), LEASE).await?;
    let Some(leader) = found.as_ref().map(Leader::of) else {
        return Ok(None);
    };
    // Listed after the Lease is read, so that a new holder is among them.
    let pods = live::list_typed::<Pod>(&cluster.client, namespace, CONTROL_PLANE_SELECTOR);
    let is_holder = |pod: &Pod| {
        let phase = pod.status.as_ref().and_then(|status| status.phase.as_deref());
        pod.metadata.name.as_deref() == Some(leader.pod()) && !matches!(phase, Some("Succeeded" | "Failed"))
    };
    let is_gone = cluster
        .request("list pods", pods)
        .await
        .is_ok_and(|pods| !pods.iter().any(is_holder));
    Ok(Some(Leader { is_gone, ..leader }))
}

impl Leader {
    /// Reads a Lease.
    pub fn of(lease: &Value) -> Self {
        let text = |field: &str| {
            lease
                .pointer(&format!("/spec/{field}"))
                .and_then(Value::as_str)
                .unwrap_or_default()
        };
        let renewed = text("renewTime")
            .parse::<Timestamp>()
            .map_or(0, |time| time.unix_seconds());
        let lease_seconds = lease
            .pointer("/spec/leaseDurationSeconds")
            .and_then(Value::as_i64)
            .unwrap_or_default();
        Self {
            holder: text("holderIdentity").to_owned(),
            renewed,
            lease_seconds,
            is_gone: false,
        }
    }

    /// The name of the holder's pod.
    pub fn pod(&self) -> &str {
        self.holder.split('_').next().unwrap_or_default()
    }
}

async fn certificate(cluster: &Cluster, namespace: &str, name: &str) -> Result<Option<Validity>, Failure> {
    let found = live::object(cluster, ObjectKind::Secret, &ObjectKey::new(namespace, name)).await?;
    let secret = found.and_then(|found| decode::object(ObjectKind::Secret, &found).ok());
    let Some(AnyObject::Secret(secret)) = secret else {
        return Ok(None);
    };
    Ok(secret.value("tls.crt").and_then(validity))
}
