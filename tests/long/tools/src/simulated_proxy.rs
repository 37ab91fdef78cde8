//! A delta ADS client that is light enough to run a thousand times in one process.
//!
//! It frames gRPC messages itself, because tonic's codec keeps a buffer of the largest response for each stream.

use std::collections::HashMap;
use std::convert::Infallible;
use std::time::Duration;

use anyhow::{Context as _, ensure};
use bytes::Bytes;
use envoy_types::pb::envoy::config::cluster::v3::Cluster;
use envoy_types::pb::envoy::config::core::v3::Node;
use envoy_types::pb::envoy::service::discovery::v3::{DeltaDiscoveryRequest, Resource};
use gateway_agent_xds::protocol::references::mentioned;
use gateway_tests::agent::channel;
use gateway_xds::table::ResourceType;
use http_body_util::{BodyExt as _, StreamBody};
use hyper::body::Frame;
use prost::Message as _;
use tokio::sync::mpsc::{UnboundedSender, unbounded_channel};
use tokio_stream::wrappers::UnboundedReceiverStream;
use tonic::body::Body;
use tonic::transport::Channel;
use tower::ServiceExt as _;

const METHOD: &str = "/envoy.service.discovery.v3.AggregatedDiscoveryService/DeltaAggregatedResources";
const FLEET: &str = "bench/edge";
/// The start of the route configuration's name. A hash of the listener's filters follows.
const ROUTE_CONFIGURATION: &str = "bench/edge/http~";
const RESPONSE_LIMIT: Duration = Duration::from_mins(1);

/// The order in which a starting Envoy subscribes.
const ORDER: [ResourceType; 4] = [
    ResourceType::Cluster,
    ResourceType::Endpoints,
    ResourceType::Listener,
    ResourceType::Route,
];

/// A `DeltaDiscoveryResponse` whose resources stay encoded.
#[derive(prost::Message)]
struct Response {
    #[prost(bytes = "bytes", repeated, tag = "2")]
    resources: Vec<Bytes>,
    #[prost(string, tag = "4")]
    type_url: String,
    #[prost(string, tag = "5")]
    nonce: String,
}

/// The subscription to one type, encoded once for all proxies.
pub(crate) struct Subscription {
    kind: ResourceType,
    /// The number of resources.
    count: usize,
    /// The request of a proxy that has no resources.
    new: Vec<u8>,
    /// The request of a proxy that has all resources.
    resumed: Vec<u8>,
}

/// One stream on its own TCP connection.
pub(crate) struct Proxy {
    _channel: Channel,
    requests: UnboundedSender<Result<Frame<Bytes>, Infallible>>,
    responses: Body,
    /// Received bytes that are not yet read.
    rest: Bytes,
    /// The encoded `node` field, until the first request has sent it.
    node: Vec<u8>,
}

impl Proxy {
    /// Opens a stream. It has no subscriptions yet.
    pub(crate) async fn open(url: &str, id: usize) -> anyhow::Result<Self> {
        let channel = channel(url).await?;
        let (requests, receiver) = unbounded_channel::<Result<Frame<Bytes>, Infallible>>();
        let body = Body::new(StreamBody::new(UnboundedReceiverStream::new(receiver)));
        let request = hyper::Request::post(METHOD)
            .header("content-type", "application/grpc")
            .header("te", "trailers");
        let responses = channel.clone().oneshot(request.body(body)?).await?.into_body();
        let node = Some(Node {
            id: format!("proxy-{id}"),
            cluster: FLEET.to_owned(),
            ..Node::default()
        });
        let node = DeltaDiscoveryRequest {
            node,
            ..DeltaDiscoveryRequest::default()
        }
        .encode_to_vec();
        Ok(Self {
            _channel: channel,
            requests,
            responses,
            rest: Bytes::new(),
            node,
        })
    }

    /// Subscribes to everything, and returns the subscriptions for other proxies to use.
    pub(crate) async fn discover(&mut self, routes: usize) -> anyhow::Result<Vec<Subscription>> {
        let mut subscriptions = Vec::new();
        let mut services = Vec::new();
        let mut configurations = Vec::new();
        for kind in ORDER {
            let (resource_names_subscribe, least) = match kind {
                ResourceType::Cluster => (Vec::new(), routes),
                ResourceType::Endpoints => (std::mem::take(&mut services), routes),
                ResourceType::Route => (std::mem::take(&mut configurations), 1),
                _ => (Vec::new(), 1),
            };
            let mut request = DeltaDiscoveryRequest {
                resource_names_subscribe,
                ..request_for(kind.type_url())
            };
            let new = request.encode_to_vec();
            let mut versions = HashMap::new();
            self.send(&new)?;
            for encoded in self.receive(kind, least).await? {
                let Resource {
                    name,
                    version,
                    resource,
                    ..
                } = Resource::decode(encoded)?;
                let body = resource.unwrap_or_default().value;
                if kind == ResourceType::Cluster {
                    services.extend(
                        Cluster::decode(&*body)?
                            .eds_cluster_config
                            .map(|config| config.service_name),
                    );
                } else if kind == ResourceType::Listener {
                    configurations.extend(
                        mentioned(&body, |name| name.starts_with(ROUTE_CONFIGURATION).then(|| name.into()))
                            .iter()
                            .map(ToString::to_string),
                    );
                }
                versions.insert(name, version);
            }
            let count = versions.len();
            request.initial_resource_versions = versions;
            subscriptions.push(Subscription {
                kind,
                count,
                new,
                resumed: request.encode_to_vec(),
            });
        }
        Ok(subscriptions)
    }

    /// Connects like a new Envoy, and receives all resources.
    pub(crate) async fn start(url: &str, id: usize, subscriptions: &[Subscription]) -> anyhow::Result<Self> {
        let mut proxy = Self::open(url, id).await?;
        for subscription in subscriptions {
            proxy.send(&subscription.new)?;
            proxy.receive(subscription.kind, subscription.count).await?;
        }
        Ok(proxy)
    }

    /// Connects like an Envoy that already has all resources.
    pub(crate) async fn resume(url: &str, id: usize, subscriptions: &[Subscription]) -> anyhow::Result<Self> {
        let mut proxy = Self::open(url, id).await?;
        for subscription in subscriptions {
            proxy.send(&subscription.resumed)?;
        }
        // The agent responds to a wildcard subscription even if nothing has changed.
        proxy.receive(ResourceType::Listener, 0).await?;
        Ok(proxy)
    }

    /// ACKs every response until one of `kind` brings the number of its resources to `least`, and returns them.
    pub(crate) async fn receive(&mut self, kind: ResourceType, least: usize) -> anyhow::Result<Vec<Bytes>> {
        let mut resources = Vec::new();
        loop {
            let response = tokio::time::timeout(RESPONSE_LIMIT, self.response()).await;
            let response = response.with_context(|| format!("no {} response", kind.label()))??;
            let ack = DeltaDiscoveryRequest {
                response_nonce: response.nonce,
                ..request_for(&response.type_url)
            };
            self.send(&ack.encode_to_vec())?;
            if response.type_url == kind.type_url() {
                resources.extend(response.resources);
                if resources.len() >= least {
                    return Ok(resources);
                }
            }
        }
    }

    fn send(&mut self, request: &[u8]) -> anyhow::Result<()> {
        // Concatenated protobuf messages decode as one.
        let node = std::mem::take(&mut self.node);
        let length = u32::try_from(node.len() + request.len())?.to_be_bytes();
        let parts: [&[u8]; 4] = [&[0], &length, &node, request];
        ensure!(
            self.requests.send(Ok(Frame::data(Bytes::from(parts.concat())))).is_ok(),
            "the stream is closed"
        );
        Ok(())
    }

    async fn response(&mut self) -> anyhow::Result<Response> {
        let header = self.read(5).await?;
        let [_, length @ ..] = <[u8; 5]>::try_from(header.as_slice())?;
        let message = self.read(usize::try_from(u32::from_be_bytes(length))?).await?;
        Ok(Response::decode(Bytes::from(message))?)
    }

    async fn read(&mut self, length: usize) -> anyhow::Result<Vec<u8>> {
        let mut bytes = Vec::with_capacity(length);
        while bytes.len() < length {
            if self.rest.is_empty() {
                let frame = self.responses.frame().await.context("the agent ended the stream")??;
                ensure!(
                    frame.is_data(),
                    "the agent ended the stream: {:?}",
                    frame.trailers_ref()
                );
                self.rest = frame.into_data().unwrap_or_default();
            }
            let count = self.rest.len().min(length - bytes.len());
            bytes.extend_from_slice(&self.rest.split_to(count));
        }
        Ok(bytes)
    }
}

fn request_for(type_url: &str) -> DeltaDiscoveryRequest {
    DeltaDiscoveryRequest {
        type_url: type_url.to_owned(),
        ..DeltaDiscoveryRequest::default()
    }
}
