//! The fake Envoy of the protocol's tests on a real stream, light enough to run a thousand times in one process.
//!
//! It frames gRPC messages itself, because tonic's codec keeps a buffer of the largest response for each stream.

use std::cell::RefCell;
use std::convert::Infallible;
use std::time::{Duration, Instant};

use anyhow::{Context as _, ensure};
use bytes::Bytes;
use envoy_types::pb::envoy::config::core::v3::{Extension, Node};
use envoy_types::pb::envoy::service::discovery::v3::{DeltaDiscoveryRequest, DeltaDiscoveryResponse};
use gateway_tests::agent::channel;
use gateway_xds::filter_slots::slot_filter_types;
use http_body_util::{BodyExt as _, StreamBody};
use hyper::body::Frame;
use prost::Message as _;
use tokio::sync::mpsc::{UnboundedSender, unbounded_channel};
use tokio_stream::wrappers::UnboundedReceiverStream;
use tonic::body::Body;
use tonic::transport::Channel;
use tower::ServiceExt as _;

use crate::fake_envoy::resource::{Kind, Library};
use crate::fake_envoy::state::{Proxy, Timing};

const METHOD: &str = "/envoy.service.discovery.v3.AggregatedDiscoveryService/DeltaAggregatedResources";
const FLEET: &str = "bench/edge";
const RESPONSE_LIMIT: Duration = Duration::from_mins(1);

/// The proxies have no timers.
const TIMING: Timing = Timing {
    drain: Duration::ZERO,
    first_health_check: Duration::ZERO,
};

/// One proxy on its own TCP connection.
pub(crate) struct SimulatedProxy<'l> {
    envoy: Proxy,
    library: &'l RefCell<Library>,
    _channel: Channel,
    requests: UnboundedSender<Result<Frame<Bytes>, Infallible>>,
    responses: Body,
    /// Received bytes that are not yet read.
    rest: Bytes,
    /// Until the first request has sent it.
    node: Option<Node>,
}

impl<'l> SimulatedProxy<'l> {
    /// Connects like a new Envoy, and returns when it would open its ports.
    pub(crate) async fn start(url: &str, id: usize, library: &'l RefCell<Library>) -> anyhow::Result<Self> {
        let mut proxy = Self::connect(url, id, Proxy::new(TIMING), library).await?;
        while !proxy.envoy.is_serving() {
            proxy.handle_response().await?;
        }
        ensure!(proxy.count(Kind::Slot) > 0, "the proxy has no filter slots");
        Ok(proxy)
    }

    /// Connects another proxy that already has all that this one has.
    pub(crate) async fn resume_copy(&self, url: &str, id: usize) -> anyhow::Result<Self> {
        let mut proxy = Self::connect(url, id, self.envoy.clone(), self.library).await?;
        // The agent responds to a wildcard subscription even if nothing has changed.
        proxy.receive(Kind::Listener).await?;
        Ok(proxy)
    }

    /// How many resources of `kind` it has or has requested.
    pub(crate) fn count(&self, kind: Kind) -> usize {
        self.envoy.names(kind).count()
    }

    /// Handles responses up to the next one of `kind`.
    pub(crate) async fn receive(&mut self, kind: Kind) -> anyhow::Result<()> {
        while self.handle_response().await? != kind {}
        Ok(())
    }

    async fn connect(url: &str, id: usize, envoy: Proxy, library: &'l RefCell<Library>) -> anyhow::Result<Self> {
        let channel = channel(url).await?;
        let (requests, receiver) = unbounded_channel::<Result<Frame<Bytes>, Infallible>>();
        let body = Body::new(StreamBody::new(UnboundedReceiverStream::new(receiver)));
        let request = hyper::Request::post(METHOD)
            .header("content-type", "application/grpc")
            .header("te", "trailers");
        let responses = channel.clone().oneshot(request.body(body)?).await?.into_body();
        // With these extensions it gets filter slots and the preload listener.
        let filters = Extension {
            type_urls: slot_filter_types().collect(),
            ..Extension::default()
        };
        let node = Some(Node {
            id: format!("proxy-{id}"),
            cluster: FLEET.to_owned(),
            extensions: vec![filters],
            ..Node::default()
        });
        let mut proxy = Self {
            envoy,
            library,
            _channel: channel,
            requests,
            responses,
            rest: Bytes::new(),
            node,
        };
        for request in proxy.envoy.on_new_stream() {
            proxy.send(request)?;
        }
        Ok(proxy)
    }

    async fn handle_response(&mut self) -> anyhow::Result<Kind> {
        let response = tokio::time::timeout(RESPONSE_LIMIT, self.response()).await;
        let response = response.context("the agent sends nothing")??;
        let requests = self
            .envoy
            .on_response(&response, &mut self.library.borrow_mut(), Instant::now());
        for request in requests {
            self.send(request)?;
        }
        Kind::from_type_url(&response.type_url).context("the agent sent a type that wasn't requested")
    }

    fn send(&mut self, mut request: DeltaDiscoveryRequest) -> anyhow::Result<()> {
        ensure!(
            request.error_detail.is_none(),
            "the proxy rejected {}",
            request.type_url
        );
        request.node = self.node.take();
        let mut message = vec![0];
        message.extend(u32::try_from(request.encoded_len())?.to_be_bytes());
        request.encode(&mut message)?;
        ensure!(
            self.requests.send(Ok(Frame::data(message.into()))).is_ok(),
            "the stream is closed"
        );
        Ok(())
    }

    async fn response(&mut self) -> anyhow::Result<DeltaDiscoveryResponse> {
        let header = self.read(5).await?;
        let [_, length @ ..] = <[u8; 5]>::try_from(header.as_slice())?;
        let message = self.read(usize::try_from(u32::from_be_bytes(length))?).await?;
        Ok(DeltaDiscoveryResponse::decode(Bytes::from(message))?)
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
