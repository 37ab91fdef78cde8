//! An xDS client that behaves like Envoy: one delta stream, wildcard subscriptions to clusters and listeners, the
//! resources that those refer to by name, and an ACK for each response.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, anyhow};
use envoy_types::pb::envoy::config::core::v3::Node;
use envoy_types::pb::envoy::service::discovery::v3::aggregated_discovery_service_client::AggregatedDiscoveryServiceClient;
use envoy_types::pb::envoy::service::discovery::v3::{DeltaDiscoveryRequest, DeltaDiscoveryResponse};
use envoy_types::pb::google::rpc::Status;
use gateway_pipeline_tests::proxy_config::referenced_names;
use gateway_xds::UsualName;
use gateway_xds::message::json::to_json;
use gateway_xds::table::{Resource, ResourceType, XdsResources};
use serde_json::Value;
use tokio::sync::{mpsc, watch};
use tokio::task::JoinHandle;
use tokio_stream::wrappers::ReceiverStream;

use crate::wait::WAIT_TIMEOUT;

/// A connected client. The stream ends when it is dropped.
#[derive(Debug)]
pub struct XdsClient {
    received: watch::Receiver<ReceivedResources>,
    task: JoinHandle<()>,
}

/// The NACK message for a resource in its JSON form; `None` to accept it.
pub type NackRule = fn(&Value) -> Option<&'static str>;

/// What a client has.
#[derive(Clone, Debug, Default)]
pub struct ReceivedResources {
    resources: BTreeMap<ResourceType, BTreeMap<String, AcceptedResource>>,
    /// Every response so far, in order.
    pub responses: Vec<DeltaResponse>,
    /// Why the stream ended, where it has.
    pub ended: Option<String>,
}

/// A resource that the client has accepted.
#[derive(Clone, Debug)]
struct AcceptedResource {
    version: String,
    json: Arc<Value>,
}

/// One response.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DeltaResponse {
    /// The type.
    pub kind: ResourceType,
    /// New and changed resources.
    pub updated: Vec<String>,
    /// Removed ones.
    pub removed: Vec<String>,
}

impl ReceivedResources {
    /// All resources of one type, by name, in the JSON form of their messages.
    pub fn of(&self, kind: ResourceType) -> impl Iterator<Item = (&str, &Value)> {
        self.resources
            .get(&kind)
            .into_iter()
            .flatten()
            .map(|(name, resource)| (name.as_str(), &*resource.json))
    }

    /// One resource, by its usual name.
    pub fn get(&self, kind: ResourceType, name: &str) -> Option<&Value> {
        let (_, resource) = self.of(kind).find(|(sent, _)| UsualName::of(sent).as_str() == name)?;
        Some(resource)
    }

    /// Whether this is all of `table`, and nothing else. Only Envoy gets filter slots.
    pub fn equals(&self, table: &XdsResources) -> bool {
        let table = table.without_slots();
        for kind in ResourceType::ALL {
            let mut received = BTreeSet::new();
            for (name, resource) in self.resources.get(&kind).into_iter().flatten() {
                received.insert((name.clone(), resource.version.clone()));
            }
            let mut served = BTreeSet::new();
            for resource in table.of(kind).iter() {
                served.insert((resource.name.to_string(), resource.version_info()));
            }
            if received != served {
                return false;
            }
        }
        true
    }

    /// Stores the `accepted` resources of `response`, and drops those that it removes.
    fn record(
        &mut self,
        kind: ResourceType,
        response: &DeltaDiscoveryResponse,
        accepted: BTreeMap<String, AcceptedResource>,
    ) {
        self.responses.push(DeltaResponse {
            kind,
            updated: response
                .resources
                .iter()
                .map(|resource| resource.name.clone())
                .collect(),
            removed: response.removed_resources.clone(),
        });
        let of_kind = self.resources.entry(kind).or_default();
        of_kind.extend(accepted);
        for name in &response.removed_resources {
            of_kind.remove(name);
        }
    }

    /// Drops what no cluster or listener refers to, as Envoy does. Returns the names that they do refer to.
    fn retain_referenced(&mut self) -> BTreeMap<ResourceType, BTreeSet<String>> {
        let referenced = referenced_names(self.of(ResourceType::Cluster), self.of(ResourceType::Listener));
        for (kind, names) in &referenced {
            if let Some(of_kind) = self.resources.get_mut(kind) {
                of_kind.retain(|name, _| names.contains(name));
            }
        }
        referenced
    }
}

impl XdsClient {
    /// Connects as a proxy of the fleet `ir_key`, which takes everything.
    pub fn connect(server: SocketAddr, ir_key: &str) -> Self {
        Self::with_nack_rule(server, ir_key, |_| None)
    }

    /// The same, but it refuses some resources, and then keeps what it had.
    pub fn with_nack_rule(server: SocketAddr, ir_key: &str, refuses: NackRule) -> Self {
        Self::slow(server, ir_key, refuses, Duration::ZERO)
    }

    /// The same, but each response with route configurations takes it `apply_time`.
    pub fn slow(server: SocketAddr, ir_key: &str, refuses: NackRule, apply_time: Duration) -> Self {
        let (sender, received) = watch::channel(ReceivedResources::default());
        let cluster = ir_key.to_owned();
        let task = tokio::spawn(async move {
            if let Err(error) = run_stream(server, cluster, refuses, apply_time, &sender).await {
                sender.send_modify(|received| received.ended = Some(format!("{error:#}")));
            }
        });
        Self { received, task }
    }

    /// What it has, once `holds` says so of it.
    ///
    /// # Panics
    /// When that never comes.
    pub async fn until(&mut self, what: &str, mut holds: impl FnMut(&ReceivedResources) -> bool) -> ReceivedResources {
        let waited = tokio::time::timeout(WAIT_TIMEOUT, self.received.wait_for(|received| holds(received))).await;
        let found = waited.ok().and_then(Result::ok).map(|found| found.clone());
        if let Some(found) = found {
            return found;
        }
        panic!("{what}: never came to that: {:#?}", *self.received.borrow())
    }
}

impl Drop for XdsClient {
    fn drop(&mut self) {
        self.task.abort();
    }
}

/// The state of one stream.
struct DeltaStream<'a> {
    requests: mpsc::Sender<DeltaDiscoveryRequest>,
    node: Option<Node>,
    subscribed: BTreeMap<ResourceType, BTreeSet<String>>,
    received: &'a watch::Sender<ReceivedResources>,
    refuses: NackRule,
}

async fn run_stream(
    server: SocketAddr,
    cluster: String,
    refuses: NackRule,
    apply_time: Duration,
    received: &watch::Sender<ReceivedResources>,
) -> anyhow::Result<()> {
    let mut client = AggregatedDiscoveryServiceClient::connect(format!("http://{server}"))
        .await?
        .max_decoding_message_size(256 << 20);
    let (requests, receiver) = mpsc::channel(64);
    let node = Some(Node {
        id: "client-under-test".to_owned(),
        cluster,
        ..Node::default()
    });
    let mut conversation = DeltaStream {
        requests,
        node,
        subscribed: BTreeMap::new(),
        received,
        refuses,
    };
    for kind in [ResourceType::Cluster, ResourceType::Listener] {
        conversation.send(kind, DeltaDiscoveryRequest::default()).await?;
    }
    let mut responses = client
        .delta_aggregated_resources(ReceiverStream::new(receiver))
        .await?
        .into_inner();
    while let Some(response) = responses.message().await? {
        if !apply_time.is_zero() && response.type_url == ResourceType::Route.type_url() {
            tokio::time::sleep(apply_time).await;
        }
        conversation.response(response).await?;
    }
    Err(anyhow!("the server ended the stream"))
}

impl DeltaStream<'_> {
    async fn send(&mut self, kind: ResourceType, request: DeltaDiscoveryRequest) -> anyhow::Result<()> {
        let request = DeltaDiscoveryRequest {
            type_url: kind.type_url().to_owned(),
            node: self.node.take(),
            ..request
        };
        self.requests.send(request).await.context("the stream is closed")
    }

    /// Takes a response in, subscribes to what it mentions, and acknowledges it.
    async fn response(&mut self, response: DeltaDiscoveryResponse) -> anyhow::Result<()> {
        let kind = ResourceType::from_type_url(&response.type_url).context("a type that wasn't requested")?;
        let (accepted, faults) = self.validate(kind, &response);

        let mut referenced = BTreeMap::new();
        self.received.send_modify(|received| {
            received.record(kind, &response, accepted);
            referenced = received.retain_referenced();
        });
        for (referenced_kind, names) in referenced {
            self.subscribe_to(referenced_kind, names).await?;
        }

        let mut answer = DeltaDiscoveryRequest {
            response_nonce: response.nonce,
            ..DeltaDiscoveryRequest::default()
        };
        if !faults.is_empty() {
            answer.error_detail = Some(Status {
                code: 13,
                message: faults.join("; "),
                details: vec![],
            });
        }
        self.send(kind, answer).await
    }

    /// The resources of `response` that the client accepts, and why it rejects the others.
    fn validate(
        &self,
        kind: ResourceType,
        response: &DeltaDiscoveryResponse,
    ) -> (BTreeMap<String, AcceptedResource>, Vec<String>) {
        let mut accepted = BTreeMap::new();
        let mut faults = Vec::new();
        for resource in &response.resources {
            let body = resource.resource.clone().unwrap_or_default().value;
            let json = match to_json(kind, &Resource::new(resource.name.as_str(), body)) {
                Ok(json) => json,
                Err(error) => {
                    faults.push(format!("{}: {error}", resource.name));
                    continue;
                }
            };
            if let Some(reason) = (self.refuses)(&json) {
                faults.push(reason.to_owned());
                continue;
            }
            accepted.insert(
                resource.name.clone(),
                AcceptedResource {
                    version: resource.version.clone(),
                    json: Arc::new(json),
                },
            );
        }
        (accepted, faults)
    }

    /// Changes the subscription for `kind` to exactly `names`.
    async fn subscribe_to(&mut self, kind: ResourceType, names: BTreeSet<String>) -> anyhow::Result<()> {
        let before = self.subscribed.insert(kind, names.clone()).unwrap_or_default();
        if before == names {
            return Ok(());
        }
        let request = DeltaDiscoveryRequest {
            resource_names_subscribe: names.difference(&before).cloned().collect(),
            resource_names_unsubscribe: before.difference(&names).cloned().collect(),
            ..DeltaDiscoveryRequest::default()
        };
        self.send(kind, request).await
    }
}
