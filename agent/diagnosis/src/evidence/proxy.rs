//! Lists the proxies of a fleet, and connects to their ports or admin interfaces.

use std::path::PathBuf;
use std::sync::Arc;

use gateway_agent_infra::admin_client::{AdminAddress, AdminConnection, PortForward};
use gateway_evidence::live::MaybeKnown;
use gateway_pipeline::PipelineOutput;
use gateway_reports::facts::evidence_scope::{ClusterSelection, EvidenceScope};
use gateway_tls_client::ByteStream;
use tokio::net::TcpStream;

use super::EvidenceSources;
use super::pods::{ADMIN_PORT, PodName, ProxyPods};

/// One proxy, and how it is reached.
pub(super) enum ReachableProxy<'w> {
    Local { admin: AdminAddress, log: PathBuf },
    Pod { pods: &'w ProxyPods, pod: PodName },
}

/// The running proxies of a fleet.
pub(super) struct FleetProxies<'w> {
    /// The proxies that were found, by name.
    pub(super) found: Vec<(String, ReachableProxy<'w>)>,
    /// Why there may be others, if there may.
    pub(super) incomplete: Option<String>,
}

/// An open connection.
pub(super) struct ProxyConnection {
    pub(super) stream: Box<dyn ByteStream>,
    /// The connection's local address, if the proxy sees it unchanged.
    pub(super) address: Option<String>,
    /// Keeps the port-forward alive as long as the connection.
    pub(super) forwarding: Option<PortForward>,
}

impl EvidenceSources {
    /// The running proxies of a fleet.
    pub(super) async fn reachable(
        &self,
        outcome: &PipelineOutput,
        ir_key: &Arc<str>,
    ) -> Result<FleetProxies<'_>, String> {
        match &self.pods {
            Some(pods) => self.connected_pods(pods, outcome, ir_key).await,
            None => Ok(FleetProxies {
                found: vec![self.local_envoy(ir_key)?],
                incomplete: None,
            }),
        }
    }

    /// The pods of a fleet that are connected to any agent replica, sorted by name.
    async fn connected_pods<'s>(
        &self,
        pods: &'s ProxyPods,
        outcome: &PipelineOutput,
        ir_key: &Arc<str>,
    ) -> Result<FleetProxies<'s>, String> {
        let namespace = pods
            .namespace_of(outcome, ir_key)
            .ok_or("the namespace of its proxies is unknown")?;
        let concern: EvidenceScope = [(Arc::clone(ir_key), ClusterSelection::Unasked)].into();
        let (connected, gaps) = self.proxies_and_gaps(&concern).await;

        let mut proxies = Vec::new();
        for (fleet, facts) in connected {
            if fleet == *ir_key {
                let pod = (namespace.clone(), facts.node.clone());
                proxies.push((facts.node, ReachableProxy::Pod { pods, pod }));
            }
        }
        proxies.sort_by(|(a, _), (b, _)| a.cmp(b));

        let ready = match pods.infra(ir_key, None) {
            MaybeKnown::Is(infra) => Some(infra.ready),
            MaybeKnown::Unknown(_) => None,
        };
        let incomplete = why_incomplete(proxies.len(), ready, &gaps);
        if proxies.is_empty() {
            return Err(incomplete.unwrap_or_else(|| "none of its proxies is connected".to_owned()));
        }
        Ok(FleetProxies {
            found: proxies,
            incomplete,
        })
    }

    /// The ready Envoy of a fleet on this host, with its name.
    fn local_envoy(&self, ir_key: &Arc<str>) -> Result<(String, ReachableProxy<'_>), String> {
        let host = self
            .host
            .as_ref()
            .ok_or("this agent does not manage the proxies, so it can't reach them")?;
        let host = host.borrow();
        let instances = host.fleets.get(&**ir_key).into_iter().flat_map(|fleet| fleet.values());
        for instance in instances {
            if instance.ready
                && let Some(admin) = &instance.state.admin
            {
                let proxy = ReachableProxy::Local {
                    admin: admin.clone(),
                    log: instance.log.clone(),
                };
                return Ok((self.local_envoy_name(ir_key), proxy));
            }
        }
        Err("none of its Envoy processes is ready".to_owned())
    }

    /// The node ID of a fleet's Envoy on this host, or a description of it until it connects.
    fn local_envoy_name(&self, ir_key: &Arc<str>) -> String {
        match self.connected().into_iter().find(|(fleet, _)| fleet == ir_key) {
            Some((_, facts)) => facts.node,
            None => "the local Envoy".to_owned(),
        }
    }
}

/// Why a fleet may have more proxies than the `found` ones: agent replicas didn't respond (`gaps`), and not all `ready`
/// pods are known to be at the others.
fn why_incomplete(found: usize, ready: Option<usize>, gaps: &[String]) -> Option<String> {
    if gaps.is_empty() || ready.is_some_and(|ready| found >= ready) {
        return None;
    }
    Some(gaps.join("; "))
}

impl ReachableProxy<'_> {
    /// A connection to a port.
    pub(super) async fn open(&self, port: u16) -> Result<ProxyConnection, String> {
        match self {
            Self::Local { .. } => {
                let stream = TcpStream::connect(("127.0.0.1", port)).await;
                let stream = stream.map_err(|error| format!("can't connect to local port {port}: {error}"))?;
                // The address only helps to find the request in the access log.
                let address = stream.local_addr().ok().map(|address| address.to_string());
                Ok(ProxyConnection {
                    stream: Box::new(stream),
                    address,
                    forwarding: None,
                })
            }
            Self::Pod { pods, pod } => {
                let (stream, forwarding) = pods.open(pod, port).await?;
                Ok(ProxyConnection {
                    stream: Box::new(stream),
                    address: None,
                    forwarding: Some(forwarding),
                })
            }
        }
    }

    /// A connection to its admin interface.
    ///
    /// # Errors
    /// Why there is none, in words.
    pub(super) async fn admin(&self) -> Result<AdminConnection, String> {
        match self {
            Self::Local { admin, .. } => {
                let stream = admin
                    .connect()
                    .await
                    .map_err(|error| format!("can't connect to {admin}: {error}"))?;
                AdminConnection::open(stream, None).await
            }
            Self::Pod { pods, pod } => {
                let (stream, forwarding) = pods.open(pod, ADMIN_PORT).await?;
                AdminConnection::open(stream, Some(forwarding)).await
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::convert::Infallible;

    use gateway_agent_support::cluster::replicas::ReplicaClient;
    use gateway_agent_xds::cache::SnapshotCache;
    use gateway_agent_xds::ledger::Ledger;
    use gateway_api::config::Config;
    use gateway_pipeline::{self as pipeline, Cache};
    use gateway_resources::Resources;
    use hyper::{Request, Response, StatusCode};
    use kube::client::Body;
    use tokio::sync::watch;

    use super::*;
    use crate::evidence::peers::Peers;

    #[test]
    fn silent_replica_makes_the_proxies_incomplete_unless_all_ready_pods_were_found() {
        let gaps = ["agent replica b did not respond within 2 s".to_owned()];
        assert_eq!(why_incomplete(1, Some(2), &gaps).as_ref(), gaps.first());
        assert_eq!(why_incomplete(1, None, &gaps).as_ref(), gaps.first());
        assert_eq!(why_incomplete(2, Some(2), &gaps), None);
        assert_eq!(why_incomplete(1, Some(2), &[]), None);
    }

    #[tokio::test]
    async fn forbidden_list_of_replicas_is_not_reported_as_no_connected_proxy() {
        let forbid = |_: Request<Body>| async {
            let mut response = Response::new(Body::empty());
            *response.status_mut() = StatusCode::FORBIDDEN;
            Ok::<_, Infallible>(response)
        };
        let client = kube::Client::new(tower::service_fn(forbid), "gw");
        let pods = ProxyPods::new(client.clone(), watch::channel(None).1, Some("gw".to_owned()));
        let peers = Peers::new(ReplicaClient::new(
            client,
            "gw".to_owned(),
            "a".to_owned(),
            PathBuf::new(),
        ));
        let evidence = EvidenceSources::new(SnapshotCache::new(), Ledger::new(), None);
        let evidence = evidence.in_cluster("a".to_owned(), pods, Some(peers));
        let outcome = pipeline::run(&Resources::default(), &Config::default(), &mut Cache::default());

        let (bootstraps, unresponsive) = evidence.bootstraps(&outcome, &"infra/edge".into(), None).await;
        assert!(bootstraps.is_empty());
        let why = &unresponsive[0].why;
        assert!(why.starts_with("the agent can't list its other replicas"), "{why}");
    }
}
