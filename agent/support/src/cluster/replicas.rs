//! The connections to the other replicas of the agent.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use anyhow::Context as _;
use bytes::Bytes;
use gateway_api::config::MODULE_PORT;
use gateway_api::kubernetes::endpoint_slice::SERVICE_NAME_LABEL;
use gateway_errors::error_text;
use gateway_install::API_PORT;
use gateway_proto::v1::agent_client::AgentClient;
use gateway_proto::v1::inspect_client::InspectClient;
use gateway_proto::v1::{ConnectedRequest, ConnectedResponse, RepresentationRequest};
use gateway_tls_client::{ClientIdentity, Trust, authorities, client};
use http_body_util::Empty;
use hyper::body::Incoming;
use hyper_util::rt::TokioIo;
use k8s_openapi::api::discovery::v1::{self as discovery, EndpointSlice};
use kube::api::ListParams;
use kube::{Api, Client};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;
use tokio_rustls::rustls::pki_types::ServerName;
use tonic::transport::{Channel, Endpoint};
use tonic::{Code, Request};

use crate::http_headers::AGENT_USER_AGENT;
use crate::program::tasks::spawn;
use crate::tls::generate::SERVICE;
use crate::tls::server_config::TlsFiles;

/// The path of our service account token, with which an agent authenticates to other agents.
pub const SERVICE_ACCOUNT_TOKEN_PATH: &str = "/var/run/secrets/kubernetes.io/serviceaccount/token";

/// The timeout for another agent. It is short because a user is waiting.
pub const QUERY_TIMEOUT: Duration = Duration::from_secs(2);

/// The timeout for a connection to another agent.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(3);

/// The timeout for another agent's IR, and for the response headers of its module server.
const TRANSFER_TIMEOUT: Duration = Duration::from_secs(10);

/// Another agent.
#[derive(Debug, PartialEq, Eq)]
pub struct Replica {
    /// The name of its pod, or else its address.
    pub name: String,
    /// Its IP address.
    pub address: String,
}

/// Finds and calls the other agents of this control plane.
#[derive(Clone)]
pub struct ReplicaClient {
    client: Client,
    namespace: String,
    /// The name of our own pod.
    pod: String,
    certificates: PathBuf,
}

impl std::fmt::Debug for ReplicaClient {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("ReplicaClient")
            .field("namespace", &self.namespace)
            .field("pod", &self.pod)
            .finish_non_exhaustive()
    }
}

impl ReplicaClient {
    /// The agents in `namespace` other than `pod`, which is this one. They are verified with the CA in `certificates`.
    pub fn new(client: Client, namespace: String, pod: String, certificates: PathBuf) -> Self {
        Self {
            client,
            namespace,
            pod,
            certificates,
        }
    }

    /// The name under which the other agents know this one.
    pub fn own_name(&self) -> &str {
        &self.pod
    }

    /// The other agents that are ready.
    pub async fn replicas(&self) -> Result<Vec<Replica>, String> {
        let slices: Api<EndpointSlice> = Api::namespaced(self.client.clone(), &self.namespace);
        let params = ListParams::default().labels(&format!("{SERVICE_NAME_LABEL}={SERVICE}"));
        match tokio::time::timeout(QUERY_TIMEOUT, slices.list(&params)).await {
            Ok(Ok(list)) => Ok(other_replicas(&list.items, &self.pod)),
            Ok(Err(error)) => Err(error_text(&error)),
            Err(_) => Err(format!(
                "the API server did not respond within {} s",
                QUERY_TIMEOUT.as_secs()
            )),
        }
    }

    /// Calls `Connected` on `replica`, with our service account's token.
    pub async fn connected(&self, replica: &Replica, request: &ConnectedRequest) -> anyhow::Result<ConnectedResponse> {
        let channel = self.open_channel(&replica.address).await?;
        let request = with_token(request.clone()).await?;
        let mut agent = AgentClient::new(channel).max_decoding_message_size(64 << 20);
        let response = agent.connected(request).await?;
        Ok(response.into_inner())
    }

    /// The IR of `replica` as JSON. It is `None` for agents that may not read the Secrets of all namespaces.
    pub async fn representation(&self, replica: &Replica) -> anyhow::Result<Option<Vec<u8>>> {
        let channel = self.open_channel(&replica.address).await?;
        let request = with_token(RepresentationRequest::default()).await?;
        let mut agent = InspectClient::new(channel).max_decoding_message_size(256 << 20);
        let response = tokio::time::timeout(TRANSFER_TIMEOUT, agent.representation(request)).await;
        match response.context("no response to the query for its IR")? {
            Ok(response) => Ok(Some(response.into_inner().representation)),
            Err(status) if status.code() == Code::PermissionDenied => Ok(None),
            Err(status) => Err(status.into()),
        }
    }

    /// Sends a GET for `path` to the Wasm module server of `replica`, with our own certificate.
    pub async fn get_from_module_server(
        &self,
        replica: &Replica,
        path: &str,
    ) -> anyhow::Result<hyper::Response<Incoming>> {
        let files = TlsFiles::read(&self.certificates)?;
        let identity = ClientIdentity {
            certificate: &files.certificate,
            key: &files.key,
        };
        let tls = connect((&replica.address, MODULE_PORT), &files, Some(identity), &[]).await?;
        let (mut sender, connection) = hyper::client::conn::http1::handshake(TokioIo::new(tls)).await?;
        // It ends with the response, which also gets its errors.
        spawn(connection);

        let request = hyper::Request::get(path)
            .header("host", SERVICE)
            .header("user-agent", AGENT_USER_AGENT)
            .body(Empty::<Bytes>::new())?;
        let response = tokio::time::timeout(TRANSFER_TIMEOUT, sender.send_request(request)).await;
        Ok(response.context("no response from its Wasm module server")??)
    }

    /// A gRPC channel to the agent at `address`.
    async fn open_channel(&self, address: &str) -> anyhow::Result<Channel> {
        let files = TlsFiles::read(&self.certificates)?;
        let tls = connect((address, API_PORT), &files, None, &[b"h2"]).await?;

        // The channel gets this one stream, and can't reconnect.
        let mut stream = Some(TokioIo::new(tls));
        let connector = tower::service_fn(move |_| {
            let stream = stream
                .take()
                .ok_or_else(|| std::io::Error::other("the connection is closed"));
            std::future::ready(stream)
        });
        Ok(Endpoint::from_static("http://envoy-gateway")
            .user_agent(AGENT_USER_AGENT)?
            .connect_with_connector(connector)
            .await?)
    }
}

/// Connects to another agent, whose certificate has to be from the CA in `files`.
async fn connect(
    (address, port): (&str, u16),
    files: &TlsFiles,
    identity: Option<ClientIdentity<'_>>,
    protocols: &[&[u8]],
) -> anyhow::Result<TlsStream<TcpStream>> {
    let trusted = authorities(&files.authorities).map_err(anyhow::Error::msg)?;
    let config = client(Trust::Authorities(trusted), identity, protocols).map_err(anyhow::Error::msg)?;
    let name = ServerName::try_from(SERVICE)?;
    let connecting = async {
        let tcp = TcpStream::connect((address, port)).await?;
        tcp.set_nodelay(true)?;
        TlsConnector::from(Arc::new(config)).connect(name, tcp).await
    };
    let tls = tokio::time::timeout(CONNECT_TIMEOUT, connecting).await;
    Ok(tls.with_context(|| format!("no connection to port {port}"))??)
}

/// A request with our service account's token.
async fn with_token<T>(message: T) -> anyhow::Result<Request<T>> {
    let token = tokio::fs::read_to_string(SERVICE_ACCOUNT_TOKEN_PATH).await?;
    let mut request = Request::new(message);
    request
        .metadata_mut()
        .insert("authorization", format!("Bearer {}", token.trim()).parse()?);
    Ok(request)
}

/// Whether an endpoint gets traffic. One without the condition does.
fn is_ready(endpoint: &discovery::Endpoint) -> bool {
    endpoint.conditions.as_ref().and_then(|conditions| conditions.ready) != Some(false)
}

/// The ready replicas, except for `own_pod`. A dual-stack Service lists each of them twice.
fn other_replicas(slices: &[EndpointSlice], own_pod: &str) -> Vec<Replica> {
    let mut replicas = Vec::new();
    for endpoint in slices.iter().flat_map(|slice| &slice.endpoints) {
        let Some(address) = endpoint.addresses.first() else {
            continue;
        };
        let pod = endpoint.target_ref.as_ref().and_then(|target| target.name.as_ref());
        let name = pod.unwrap_or(address);
        if is_ready(endpoint) && name != own_pod {
            replicas.push(Replica {
                name: name.clone(),
                address: address.clone(),
            });
        }
    }
    replicas.sort_by(|a, b| a.name.cmp(&b.name));
    replicas.dedup_by(|later, first| later.name == first.name);
    replicas
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn peer_list_has_each_other_ready_replica_once() {
        let endpoint = |pod: &str, address: &str, ready: bool| json!({"addresses": [address], "conditions": {"ready": ready}, "targetRef": {"kind": "Pod", "name": pod}});
        let slice = json!({"addressType": "IPv4", "endpoints": [
            endpoint("a", "10.0.0.1", true), endpoint("b", "10.0.0.2", true), endpoint("c", "10.0.0.3", false),
            endpoint("b", "fd00::2", true),
        ]});
        assert_eq!(
            other_replicas(&[serde_json::from_value(slice).unwrap()], "a"),
            [Replica {
                name: "b".into(),
                address: "10.0.0.2".into()
            }]
        );
    }
}
