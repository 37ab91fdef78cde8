//! Queries the other agents of a control plane. Each proxy is connected to one agent, but any agent must be able to
//! report on all proxies.

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant, SystemTime};

use anyhow::Context as _;
use bytes::Bytes;
use futures::future::join_all;
use gateway_api::config::MODULE_PORT;
use gateway_api::kubernetes::endpoint_slice::SERVICE_NAME_LABEL;
use gateway_evidence::live::ProxyFacts;
use gateway_evidence::requests::{RequestScope, RuleId, RuleRequests};
use gateway_install::API_PORT;
use gateway_proto::v1::agent_client::AgentClient;
use gateway_proto::v1::inspect_client::InspectClient;
use gateway_proto::v1::{ConnectedRequest, ConnectedResponse, RepresentationRequest};
use http_body_util::Empty;
use hyper::body::Incoming;
use hyper_util::rt::TokioIo;
use k8s_openapi::api::discovery::v1::EndpointSlice;
use kube::api::ListParams;
use kube::{Api, Client};
use serde::{Deserialize, Serialize};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;
use tokio_rustls::rustls::pki_types::ServerName;
use tonic::transport::{Channel, Endpoint};
use tonic::{Code, Request};

use super::pods::is_ready;
use crate::access::authentication::SERVICE_ACCOUNT_TOKEN_PATH;
use crate::certificates::generate::SERVICE;
use crate::program::errors::error_text;
use crate::program::tasks::spawn;
use crate::rate_limit::configuration::RateLimitRuleId;
use crate::rate_limit::connections::RateLimitServices;
use crate::request_log::replica_history::ReplicaHistory;
use crate::request_log::roster::{Departures, ReplicaRoster};
use crate::tls::client::{ClientIdentity, Trust, authorities, client};
use crate::tls::server_config::TlsFiles;
use crate::translation::journal::milliseconds;

/// The timeout for another agent. It is short because a user is waiting.
const QUERY_TIMEOUT: Duration = Duration::from_secs(2);

/// The timeout for a connection to another agent.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(3);

/// The timeout for another agent's IR, and for the response headers of its module server.
const TRANSFER_TIMEOUT: Duration = Duration::from_secs(10);

/// How long the responses are cached.
const CACHE_TTL: Duration = Duration::from_secs(1);

/// A fleet's key and one of its proxies.
pub type FleetProxy = (Arc<str>, ProxyFacts);

/// Which traffic another agent is asked for. An agent of an earlier release reads it as a [`RequestScope`].
#[derive(Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct TrafficQuery {
    fleets: BTreeSet<Arc<str>>,
    routes: Option<BTreeSet<String>>,
    /// Whether the history is wanted beside the recent requests.
    #[serde(default)]
    pub(super) with_history: bool,
    /// Whether the recent requests aren't wanted.
    #[serde(default)]
    pub(super) without_requests: bool,
}

impl TrafficQuery {
    pub(super) fn new(RequestScope { fleets, routes }: RequestScope) -> Self {
        Self {
            fleets,
            routes,
            with_history: false,
            without_requests: false,
        }
    }

    pub(super) fn with_history(self) -> Self {
        Self {
            with_history: true,
            ..self
        }
    }

    pub(super) fn only_history(self) -> Self {
        Self {
            without_requests: true,
            ..self.with_history()
        }
    }

    /// `None` if `json` is empty, which asks for no traffic.
    pub(super) fn decode(json: &[u8]) -> serde_json::Result<Option<Self>> {
        if json.is_empty() {
            return Ok(None);
        }
        serde_json::from_slice(json).map(Some)
    }

    pub(super) fn scope(&self) -> RequestScope {
        RequestScope {
            fleets: self.fleets.clone(),
            routes: self.routes.clone(),
        }
    }
}

/// The merged responses of the other agents.
#[derive(Clone, Debug, Default)]
pub struct PeerResponses {
    /// The proxies that are connected to them.
    pub proxies: Vec<FleetProxy>,
    /// The rate limit services that are connected to them.
    pub rate_limit_services: RateLimitServices,
    /// Their recent requests, if those were asked for.
    pub(super) requests: Vec<(RuleId, RuleRequests)>,
    /// Their parts of the history, if that was asked for.
    pub(super) histories: Vec<ReplicaHistory>,
    /// A sentence for each that responded without a history.
    pub(super) history_gaps: Vec<String>,
    /// Whether all of them answered.
    pub is_complete: bool,
    /// Why not, one sentence for each that didn't.
    pub(super) gaps: Vec<String>,
}

impl PeerResponses {
    fn missing(why: String) -> Self {
        Self {
            gaps: vec![why],
            ..Self::default()
        }
    }

    /// Decodes the response of the agent `name`.
    fn decode(name: &str, response: ConnectedResponse) -> anyhow::Result<Self> {
        let ConnectedResponse {
            proxies: encoded_proxies,
            rate_limit_services,
            requests,
            history,
            lacks_rate_limit_rules,
            rate_limit_nack,
            rate_limit_reconnect_millis,
        } = response;
        let history = ReplicaHistory::decode(&history);
        let mut history_gaps = Vec::new();
        if history.is_none() {
            history_gaps.push(format!(
                "agent replica {name} sent no history that this one can read: it may run another release"
            ));
        }
        let mut proxies = Vec::new();
        for proxy in encoded_proxies {
            proxies.push((proxy.ir_key.into(), serde_json::from_slice(&proxy.facts)?));
        }
        Ok(Self {
            proxies,
            rate_limit_services: RateLimitServices {
                connected: usize::try_from(rate_limit_services)?,
                nack: rate_limit_nack,
                reconnect_grace: Duration::from_millis(rate_limit_reconnect_millis),
                may_lack_rules: lacks_rate_limit_rules,
            },
            // An agent sends none if it has no request log, or isn't asked for them.
            requests: if requests.is_empty() {
                Vec::new()
            } else {
                serde_json::from_slice(&requests)?
            },
            histories: Vec::from_iter(history),
            history_gaps,
            is_complete: true,
            gaps: Vec::new(),
        })
    }

    fn merge(&mut self, other: Self) {
        let Self {
            proxies,
            rate_limit_services,
            requests,
            histories,
            history_gaps,
            is_complete,
            gaps,
        } = other;
        self.proxies.extend(proxies);
        self.rate_limit_services.merge(rate_limit_services);
        self.requests.extend(requests);
        self.histories.extend(histories);
        self.history_gaps.extend(history_gaps);
        self.is_complete &= is_complete;
        self.gaps.extend(gaps);
    }
}

/// Another agent.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Replica {
    /// The name of its pod, or else its address.
    pub(crate) name: String,
    address: String,
}

/// The cached responses, and when they were fetched.
type CachedResponses = (Instant, PeerResponses);

/// A client for the other agents of this control plane.
#[derive(Clone)]
pub struct Peers {
    client: Client,
    namespace: String,
    /// The name of our own pod.
    pod: String,
    certificates: PathBuf,
    cache: Arc<Mutex<Option<CachedResponses>>>,
    /// Every query updates it, including the periodic one for older proxies.
    roster: Arc<Mutex<ReplicaRoster>>,
}

impl std::fmt::Debug for Peers {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Peers")
            .field("namespace", &self.namespace)
            .field("pod", &self.pod)
            .finish_non_exhaustive()
    }
}

impl Peers {
    /// The agents in `namespace` other than `pod`, which is this one. They are verified with the CA in `certificates`.
    pub fn new(client: Client, namespace: String, pod: String, certificates: PathBuf) -> Self {
        Self {
            client,
            namespace,
            pod,
            certificates,
            cache: Arc::default(),
            roster: Arc::default(),
        }
    }

    /// The name under which the other agents know this one.
    pub(super) fn own_name(&self) -> &str {
        &self.pod
    }

    /// The agents that have left, as of the last query.
    pub(super) fn departures(&self) -> Departures {
        let roster = self.roster.lock().unwrap_or_else(PoisonError::into_inner);
        roster.departures().clone()
    }

    fn update_roster(&self, replicas: &[Replica]) {
        let names = replicas.iter().map(|replica| replica.name.clone()).collect();
        let mut roster = self.roster.lock().unwrap_or_else(PoisonError::into_inner);
        roster.update(names, milliseconds(SystemTime::now()));
    }

    /// The proxies and rate limit services connected to the other agents. An agent that doesn't respond is left out,
    /// and its proxies stay unknown.
    pub async fn responses(&self) -> PeerResponses {
        let cached = self.cache.lock().unwrap_or_else(PoisonError::into_inner).clone();
        if let Some((at, responses)) = cached
            && at.elapsed() < CACHE_TTL
        {
            return responses;
        }
        let found = self.query_all(None).await;
        *self.cache.lock().unwrap_or_else(PoisonError::into_inner) = Some((Instant::now(), found.clone()));
        found
    }

    /// Tells the other agents which sampling rates this one needs. One that doesn't respond is logged.
    pub async fn send_wanted_sampling(&self, json: Vec<u8>) {
        let request = ConnectedRequest {
            wanted_sampling: json,
            ..ConnectedRequest::default()
        };
        self.call_all(&request).await;
    }

    /// The rate limit services at the other agents, each of which waits briefly for their replies to `rules`.
    pub async fn await_rate_limit_rules(&self, rules: Vec<RateLimitRuleId>) -> RateLimitServices {
        let request = ConnectedRequest {
            awaited_rate_limit_rules: rules,
            ..ConnectedRequest::default()
        };
        let responses = self.call_all(&request).await;
        let mut services = responses.rate_limit_services;
        services.may_lack_rules |= !responses.is_complete;
        services
    }

    /// Like `responses`, and with the traffic that `query` asks for. It isn't cached: a verdict has to see the last ACK
    /// and the last request.
    pub(super) async fn query_all(&self, query: Option<&TrafficQuery>) -> PeerResponses {
        let requests_of = match query.map(serde_json::to_vec).transpose() {
            Ok(json) => json.unwrap_or_default(),
            Err(error) => return PeerResponses::missing(format!("the agent can't query its other replicas: {error}")),
        };
        let request = ConnectedRequest {
            requests_of,
            ..ConnectedRequest::default()
        };
        self.call_all(&request).await
    }

    async fn call_all(&self, request: &ConnectedRequest) -> PeerResponses {
        let replicas = match self.replicas().await {
            Ok(replicas) => replicas,
            Err(why) => {
                tracing::warn!(error = why, "can't discover the other agent replicas");
                return PeerResponses::missing(format!("the agent can't list its other replicas: {why}"));
            }
        };

        self.update_roster(&replicas);

        let mut merged = PeerResponses {
            is_complete: true,
            ..PeerResponses::default()
        };
        for response in join_all(replicas.iter().map(|replica| self.query_replica(replica, request))).await {
            merged.merge(response);
        }
        merged
    }

    /// The other agents that are ready.
    pub(crate) async fn replicas(&self) -> Result<Vec<Replica>, String> {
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

    async fn query_replica(&self, replica: &Replica, request: &ConnectedRequest) -> PeerResponses {
        let Replica { name, address } = replica;
        let why = match tokio::time::timeout(QUERY_TIMEOUT, self.connected(replica, request)).await {
            Ok(Ok(responses)) => return responses,
            Ok(Err(error)) => format!("can't be queried: {}", error_text(&*error)),
            Err(_) => format!("did not respond within {} s", QUERY_TIMEOUT.as_secs()),
        };
        tracing::warn!(
            address,
            error = why,
            "can't query another agent replica for its proxies"
        );
        PeerResponses::missing(format!("agent replica {name} {why}"))
    }

    /// Calls `Connected` on `replica`, with our service account's token.
    async fn connected(&self, replica: &Replica, request: &ConnectedRequest) -> anyhow::Result<PeerResponses> {
        let channel = self.open_channel(&replica.address).await?;
        let request = with_token(request.clone()).await?;
        let mut agent = AgentClient::new(channel).max_decoding_message_size(64 << 20);
        let response = agent.connected(request).await?;
        PeerResponses::decode(&replica.name, response.into_inner())
    }

    /// The IR of `replica` as JSON. It is `None` for agents that may not read the Secrets of all namespaces.
    pub(crate) async fn representation(&self, replica: &Replica) -> anyhow::Result<Option<Vec<u8>>> {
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
    pub(crate) async fn get_from_module_server(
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
    fn a_traffic_query_and_the_scope_of_an_earlier_release_are_read_as_each_other() {
        let scope = RequestScope {
            fleets: ["shop/edge".into()].into(),
            routes: None,
        };
        let query = serde_json::to_vec(&TrafficQuery::new(scope.clone()).with_history()).unwrap();
        assert_eq!(serde_json::from_slice::<RequestScope>(&query).unwrap(), scope);
        let earlier = serde_json::to_vec(&scope).unwrap();
        assert_eq!(TrafficQuery::decode(&earlier).unwrap(), Some(TrafficQuery::new(scope)));
    }

    #[test]
    fn an_unparsable_traffic_query_is_an_error_and_an_empty_one_asks_for_nothing() {
        assert!(TrafficQuery::decode(br#"{"fleets": 1}"#).is_err());
        assert_eq!(TrafficQuery::decode(b"").unwrap(), None);
    }

    #[test]
    fn a_replica_without_a_history_is_a_gap_only_in_the_history() {
        let responses = PeerResponses::decode("old", ConnectedResponse::default()).unwrap();
        assert!(responses.is_complete && responses.gaps.is_empty());
        assert!(responses.history_gaps[0].contains("replica old sent no history"));
    }

    #[test]
    fn nack_of_a_rate_limit_service_at_one_replica_is_in_the_merged_responses() {
        let rejecting = ConnectedResponse {
            rate_limit_services: 1,
            rate_limit_nack: Some("a domain comes twice".to_owned()),
            ..ConnectedResponse::default()
        };
        let mut merged = PeerResponses::decode("a", rejecting).unwrap();
        merged.merge(PeerResponses::decode("b", ConnectedResponse::default()).unwrap());
        assert_eq!(merged.rate_limit_services.connected, 1);
        assert_eq!(merged.rate_limit_services.nack.as_deref(), Some("a domain comes twice"));
    }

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
