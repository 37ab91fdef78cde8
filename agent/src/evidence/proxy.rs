//! Lists the proxies of a fleet, and connects to their ports or admin interfaces.

use std::path::PathBuf;
use std::sync::Arc;

use gateway_shared::pipeline::Outcome;
use gateway_shared::reports::facts::concern::{Clusters, Concern};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;

use super::EvidenceSources;
use super::admin::{Admin, Forwarding};
use super::pods::{ADMIN_PORT, PodName, Pods};
use crate::infra::admin_client::AdminAddress;

/// One proxy, and how it is reached.
pub(super) enum Proxy<'w> {
    Here { admin: AdminAddress, log: PathBuf },
    Pod { pods: &'w Pods, pod: PodName },
}

/// A connection, as a trait object.
pub(super) trait Stream: AsyncRead + AsyncWrite + Send + Unpin {}
impl<S: AsyncRead + AsyncWrite + Send + Unpin> Stream for S {}

/// An open connection.
pub(super) struct Open {
    pub(super) stream: Box<dyn Stream>,
    /// The connection's local address, if the proxy sees it unchanged.
    pub(super) address: Option<String>,
    /// Keeps the port-forward alive as long as the connection.
    pub(super) forwarding: Option<Forwarding>,
}

impl EvidenceSources {
    /// The running proxies of a fleet, by name.
    pub(super) async fn reachable(
        &self,
        outcome: &Outcome,
        ir_key: &Arc<str>,
    ) -> Result<Vec<(String, Proxy<'_>)>, String> {
        if let Some(pods) = &self.pods {
            let concern: Concern = [(Arc::clone(ir_key), Clusters::Unasked)].into();
            let namespace = pods.namespace_of(outcome, ir_key).ok_or("the namespace of its proxies is unknown")?;
            let of_fleet = self.proxies(&concern).await.into_iter().filter(|(key, _)| key == ir_key);
            let proxy = |node: String| (node.clone(), Proxy::Pod { pods, pod: (namespace.clone(), node) });
            let mut found: Vec<_> = of_fleet.map(|(_, facts)| proxy(facts.node)).collect();
            found.sort_by(|(a, _), (b, _)| a.cmp(b));
            return if found.is_empty() { Err("none of its proxies is connected".to_owned()) } else { Ok(found) };
        }
        let host = self.host.as_ref().ok_or("this agent does not manage the proxies, so it can't reach them")?;
        let host = host.borrow();
        let instances = host.fleets.get(&**ir_key).into_iter().flat_map(|fleet| fleet.values());
        let instance = instances
            .filter(|instance| instance.ready)
            .find_map(|instance| Some(Proxy::Here { admin: instance.state.admin.clone()?, log: instance.log.clone() }));
        let connected = self.connected().into_iter().find(|(key, _)| key == ir_key).map(|(_, facts)| facts.node);
        let name = connected.unwrap_or_else(|| "the local Envoy".to_owned());
        Ok(vec![(name, instance.ok_or("none of its Envoy processes is ready")?)])
    }
}

impl Proxy<'_> {
    /// A connection to a port.
    pub(super) async fn open(&self, port: u16) -> Result<Open, String> {
        match self {
            Self::Here { .. } => {
                let stream = TcpStream::connect(("127.0.0.1", port)).await;
                let stream = stream.map_err(|error| format!("can't connect to local port {port}: {error}"))?;
                let address = stream.local_addr().ok().map(|address| address.to_string());
                Ok(Open { stream: Box::new(stream), address, forwarding: None })
            }
            Self::Pod { pods, pod } => {
                let (stream, forwarding) = pods.open(pod, port).await?;
                Ok(Open { stream: Box::new(stream), address: None, forwarding: Some(forwarding) })
            }
        }
    }

    /// A connection to its admin interface.
    ///
    /// # Errors
    /// Why there is none, in words.
    pub(super) async fn admin(&self) -> Result<Admin, String> {
        match self {
            Self::Here { admin, .. } => {
                let stream = admin.connect().await.map_err(|error| format!("can't connect to {admin}: {error}"))?;
                Admin::open(stream, None).await
            }
            Self::Pod { pods, pod } => {
                let (stream, forwarding) = pods.open(pod, ADMIN_PORT).await?;
                Admin::open(stream, Some(forwarding)).await
            }
        }
    }
}
