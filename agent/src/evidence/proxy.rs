//! Lists the proxies of a fleet, and connects to their ports or admin interfaces.

use std::path::PathBuf;
use std::sync::Arc;

use gateway_shared::pipeline::PipelineOutput;
use gateway_shared::reports::facts::concern::{ClusterSelection, EvidenceScope};
use tokio::net::TcpStream;

use super::EvidenceSources;
use super::admin::{AdminConnection, PortForward};
use super::pods::{ADMIN_PORT, PodName, ProxyPods};
use crate::infra::admin_client::AdminAddress;
use crate::program::sockets::ByteStream;

/// One proxy, and how it is reached.
pub(super) enum ReachableProxy<'w> {
    Local { admin: AdminAddress, log: PathBuf },
    Pod { pods: &'w ProxyPods, pod: PodName },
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
    /// The running proxies of a fleet, by name.
    pub(super) async fn reachable(
        &self,
        outcome: &PipelineOutput,
        ir_key: &Arc<str>,
    ) -> Result<Vec<(String, ReachableProxy<'_>)>, String> {
        if let Some(pods) = &self.pods {
            let concern: EvidenceScope = [(Arc::clone(ir_key), ClusterSelection::Unasked)].into();
            let namespace = pods
                .namespace_of(outcome, ir_key)
                .ok_or("the namespace of its proxies is unknown")?;
            let of_fleet = self
                .proxies(&concern)
                .await
                .into_iter()
                .filter(|(key, _)| key == ir_key);
            let proxy = |node: String| {
                (
                    node.clone(),
                    ReachableProxy::Pod {
                        pods,
                        pod: (namespace.clone(), node),
                    },
                )
            };
            let mut found: Vec<_> = of_fleet.map(|(_, facts)| proxy(facts.node)).collect();
            found.sort_by(|(a, _), (b, _)| a.cmp(b));
            return if found.is_empty() {
                Err("none of its proxies is connected".to_owned())
            } else {
                Ok(found)
            };
        }
        let host = self
            .host
            .as_ref()
            .ok_or("this agent does not manage the proxies, so it can't reach them")?;
        let host = host.borrow();
        let instances = host.fleets.get(&**ir_key).into_iter().flat_map(|fleet| fleet.values());
        let instance = instances.filter(|instance| instance.ready).find_map(|instance| {
            Some(ReachableProxy::Local {
                admin: instance.state.admin.clone()?,
                log: instance.log.clone(),
            })
        });
        let connected = self
            .connected()
            .into_iter()
            .find(|(key, _)| key == ir_key)
            .map(|(_, facts)| facts.node);
        let name = connected.unwrap_or_else(|| "the local Envoy".to_owned());
        Ok(vec![(name, instance.ok_or("none of its Envoy processes is ready")?)])
    }
}

impl ReachableProxy<'_> {
    /// A connection to a port.
    pub(super) async fn open(&self, port: u16) -> Result<ProxyConnection, String> {
        match self {
            Self::Local { .. } => {
                let stream = TcpStream::connect(("127.0.0.1", port)).await;
                let stream = stream.map_err(|error| format!("can't connect to local port {port}: {error}"))?;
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
