//! One gRPC stream: drives a [`Stream`] from requests, snapshots and timers, and updates its ledger entry and the
//! metrics.

use std::collections::BTreeSet;
use std::pin::pin;
use std::sync::Arc;
use std::time::{Duration, Instant, SystemTime};

use envoy_types::pb::envoy::config::core::v3::Node;
use envoy_types::pb::envoy::service::discovery::v3::{DeltaDiscoveryRequest, DiscoveryRequest};
use futures::FutureExt as _;
use gateway_agent_support::program::waiting::{sleep_until, with_jitter};
use gateway_xds::UsualName;
use gateway_xds::filter_slots::SLOT_TYPE_URL;
use gateway_xds::table::ResourceType;
use prost::Message as _;
use tokio::sync::{mpsc, watch};
use tokio_stream::{Stream as AsyncStream, StreamExt};
use tonic::Status;
use tonic::metadata::MetadataMap;

use super::authentication::ProxyAuthenticator;
use super::cache::{ServedSnapshot, SnapshotCache, SnapshotWatch};
use super::ledger::{HeldChange, Ledger, NackedResponse, RejectedResource, RoutingVersion, SentResponse, StreamEntry};
use super::log_layer::{self, LogLayer, SplitRequest};
use super::metrics::XdsMetrics;
use super::node::NodeIdentity;
use super::pace::Pacer;
use super::rate_limit_wait::RateLimitWait;
use super::trial::queue::TrialQueue;
use crate::node::{has_slot_filters, is_envoy};
use crate::protocol::response::Push;
use crate::protocol::response::framing::ResponseChunks;
use crate::protocol::stream::{ProxyReply, StreamOptions, XdsStream, XdsVariant};
use crate::protocol::{delta, sotw};

/// How many waiting requests are read before the next response is chosen. A starting proxy sends some for each filter chain.
const REQUEST_BATCH: usize = 1024;

/// A request of either xDS variant.
pub(crate) trait Request: prost::Message + Default + 'static {
    /// Delta or SotW.
    const VARIANT: XdsVariant;
    /// The request's `node`, if it has one.
    fn node(&self) -> Option<&Node>;
    /// The type it is about; empty if the service implies it.
    fn type_url(&self) -> &str;
    /// The nonce of the response that it replies to, and the message if it is a NACK.
    fn reply(&self) -> (&str, Option<&str>);
    /// Applies the request to the state machine.
    fn apply(&self, stream: &mut XdsStream, kind: ResourceType, now: Instant) -> Option<ProxyReply>;
    /// Separates the request log's layer from the others, in a request for runtime layers.
    fn split_runtime(&self, stream: &XdsStream) -> SplitRequest<Self>;

    /// The request, if it is of the Delta variant.
    fn as_delta(&self) -> Option<&DeltaDiscoveryRequest>;
}

impl Request for DeltaDiscoveryRequest {
    const VARIANT: XdsVariant = XdsVariant::Delta;

    fn node(&self) -> Option<&Node> {
        self.node.as_ref()
    }

    fn type_url(&self) -> &str {
        &self.type_url
    }

    fn reply(&self) -> (&str, Option<&str>) {
        let error = self.error_detail.as_ref().map(|status| status.message.as_str());
        (&self.response_nonce, error)
    }

    fn apply(&self, stream: &mut XdsStream, kind: ResourceType, now: Instant) -> Option<ProxyReply> {
        delta::on_request(stream, kind, self, now)
    }

    fn split_runtime(&self, _: &XdsStream) -> SplitRequest<Self> {
        log_layer::split_delta(self)
    }

    fn as_delta(&self) -> Option<&DeltaDiscoveryRequest> {
        Some(self)
    }
}

impl Request for DiscoveryRequest {
    const VARIANT: XdsVariant = XdsVariant::Sotw;

    fn node(&self) -> Option<&Node> {
        self.node.as_ref()
    }

    fn type_url(&self) -> &str {
        &self.type_url
    }

    fn reply(&self) -> (&str, Option<&str>) {
        let error = self.error_detail.as_ref().map(|status| status.message.as_str());
        (&self.response_nonce, error)
    }

    fn apply(&self, stream: &mut XdsStream, kind: ResourceType, now: Instant) -> Option<ProxyReply> {
        sotw::on_request(stream, kind, self, now)
    }

    fn split_runtime(&self, stream: &XdsStream) -> SplitRequest<Self> {
        log_layer::split_sotw(self, stream.subscribed(ResourceType::Runtime).is_some())
    }

    fn as_delta(&self) -> Option<&DeltaDiscoveryRequest> {
        None
    }
}

/// What all streams of a server share.
#[derive(Clone, Debug)]
pub(crate) struct SessionContext {
    pub(crate) cache: SnapshotCache,
    pub(crate) ledger: Ledger,
    pub(crate) metrics: XdsMetrics,
    pub(crate) hold_limit: Duration,
    /// How long proxies drain a replaced listener, unless a snapshot says otherwise.
    pub(crate) drain_time: Duration,
    pub(crate) paces_bursts: bool,
    /// The approximate age after which a stream is closed as soon as it is idle.
    pub(crate) age: Duration,
    /// How long after that age a busy stream may stay open.
    pub(crate) grace: Duration,
    /// Checks the token of every stream.
    pub(crate) authentication: Option<ProxyAuthenticator>,
    /// Becomes true when the server stops; streams end then.
    pub(crate) stopping: watch::Receiver<bool>,
}

/// What a stream sends: responses, and at most one error, which ends it.
pub(crate) type Outgoing = Result<Box<ResponseChunks>, Status>;

/// The response channel. It is bounded: while the proxy doesn't read, nothing is computed for it, and afterwards it
/// gets the latest state.
pub(crate) type Responses = mpsc::Sender<Outgoing>;

/// Serves one stream until it ends. `only`: the type of a single-type service; `None` for ADS.
pub(crate) async fn serve<R: Request>(
    shared: SessionContext,
    only: Option<ResourceType>,
    metadata: MetadataMap,
    requests: impl AsyncStream<Item = Result<R, Status>> + Send,
    responses: Responses,
) {
    let outcome = run(&shared, only, &metadata, requests, &responses).await;
    if let Err(status) = outcome {
        // The proxy may be gone already.
        drop(responses.send(Err(status)).await);
    }
}

async fn run<R: Request>(
    shared: &SessionContext,
    only: Option<ResourceType>,
    metadata: &MetadataMap,
    requests: impl AsyncStream<Item = Result<R, Status>> + Send,
    responses: &Responses,
) -> Result<(), Status> {
    let mut requests = pin!(requests);
    let mut stopping = shared.stopping.clone();
    let first = tokio::select! {
        first = requests.next() => first,
        _ = stopping.wait_for(|stopping| *stopping) => None,
    };
    let Some(first) = first.transpose().inspect_err(log_invalid_request)? else {
        return Ok(());
    };
    let node = NodeIdentity::from_node(first.node()).map_err(|error| Status::invalid_argument(error.to_string()))?;
    authenticate(shared, metadata, &node).await?;

    let mut session = Session::<R>::new(shared, only, node);
    // Slots and preloading need one ordered stream, and a proxy that reports what it has when it reconnects.
    let is_delta_ads = only.is_none() && R::VARIANT == XdsVariant::Delta;
    session.stream.supports_slots = is_delta_ads && first.node().is_some_and(has_slot_filters);
    session.stream.supports_preload = is_delta_ads && first.node().is_some_and(is_envoy);
    if !is_delta_ads {
        let cause = "a bootstrap that doesn't use Delta xDS over ADS";
        session.ledger_entry.record_without_slots(cause);
    } else if !first.node().is_some_and(has_slot_filters) {
        let cause = "a build of Envoy that lacks one of the standard HTTP filters";
        session.ledger_entry.record_without_slots(cause);
    }
    let mut trial_requests = session.ledger_entry.receive_trials();
    session.on_request(&first)?;
    // The first request is large: it lists every extension and resource that the proxy has.
    drop(first);
    let mut follower = shared.cache.follow(&session.node.ir_key);
    session.on_snapshot(&mut follower);

    let max_age_at = Instant::now() + with_jitter(shared.age);
    // Whether the state machine had nothing to send, and nothing has happened since.
    let mut idle = false;
    loop {
        let pause_end = session.pacer.next_deadline(Instant::now());
        let deadline = session.stream.next_deadline().into_iter().chain(pause_end).min();
        let close_at = if idle && session.stream.is_quiet() {
            max_age_at
        } else {
            max_age_at + shared.grace
        };
        tokio::select! {
            request = requests.next() => match request {
                Some(request) => {
                    session.on_request(&request.inspect_err(log_invalid_request)?)?;
                    for _ in 1..REQUEST_BATCH {
                        match requests.next().now_or_never() {
                            Some(Some(request)) => session.on_request(&request.inspect_err(log_invalid_request)?)?,
                            Some(None) => return Ok(()),
                            None => break,
                        }
                    }
                }
                // The proxy closed the stream or the connection broke: either way it reconnects by itself.
                None => return Ok(()),
            },
            changed = follower.changed() => match changed {
                Ok(()) => session.on_snapshot(&mut follower),
                Err(_) => return Ok(()),
            },
            Some(request) = trial_requests.recv() => session.trials.push(request),
            () = session.rate_limit_wait.ended() => {
                if let Some(snapshot) = session.rate_limit_wait.advance() {
                    session.deliver(snapshot);
                }
            }
            permit = responses.reserve(), if !idle => {
                // An error means that the proxy is gone.
                let Ok(permit) = permit else { return Ok(()) };
                match session.next_response().transpose()? {
                    Some(response) => permit.send(Ok(response)),
                    None => {
                        session.update_ledger();
                        idle = true;
                    }
                }
                continue;
            }
            () = sleep_until(deadline), if idle => {}
            () = responses.closed() => return Ok(()),
            () = sleep_until(Some(close_at)) => {
                tracing::debug!(node = %session.node.id, "closing an xDS stream that reached its maximum age; the proxy will reconnect");
                return Ok(());
            }
            _ = stopping.wait_for(|stopping| *stopping) => {
                return Err(Status::unavailable("the control plane is stopping; reconnect"));
            }
        }
        idle = false;
    }
}

/// Checks the stream's token, if proxies authenticate with one.
async fn authenticate(shared: &SessionContext, metadata: &MetadataMap, node: &NodeIdentity) -> Result<(), Status> {
    if let Some(authentication) = &shared.authentication
        && let Err(refused) = authentication.check(metadata, node).await
    {
        shared.metrics.stream_refused();
        tracing::warn!(node = %node.id, ir_key = %node.ir_key, why = refused.message(), "xDS stream failed authentication");
        return Err(refused);
    }
    Ok(())
}

fn log_invalid_request(status: &Status) {
    tracing::warn!(why = status.message(), "closing an xDS stream with an invalid request");
}

/// A stream whose proxy has identified itself.
struct Session<R> {
    stream: XdsStream,
    rate_limit_wait: RateLimitWait,
    pacer: Pacer,
    /// Whether snapshots go through the `pacer`.
    paces_bursts: bool,
    node: NodeIdentity,
    only: Option<ResourceType>,
    ledger_entry: StreamEntry,
    metrics: XdsMetrics,
    opened: Instant,
    /// The held changes last written to the ledger, so that it is written only when they change.
    held: Vec<(ResourceType, HeldChange)>,
    /// The types of which the ledger shows a rejection.
    rejecting: BTreeSet<ResourceType>,
    log_layer: LogLayer,
    trials: TrialQueue,
    request: std::marker::PhantomData<R>,
}

impl<R: Request> Session<R> {
    fn new(shared: &SessionContext, only: Option<ResourceType>, node: NodeIdentity) -> Self {
        let delta = R::VARIANT == XdsVariant::Delta;
        let ledger_entry = shared.ledger.connect(node.clone(), delta, SystemTime::now());
        shared.metrics.stream_opened(delta);
        tracing::debug!(node = %node.id, ir_key = %node.ir_key, delta, "a proxy connected");
        let options = StreamOptions {
            variant: R::VARIANT,
            ordered: only.is_none(),
            hold_limit: shared.hold_limit,
        };
        let mut stream = XdsStream::new(options);
        stream.default_drain_time = shared.drain_time;
        Self {
            stream,
            rate_limit_wait: RateLimitWait::default(),
            pacer: Pacer::default(),
            paces_bursts: shared.paces_bursts,
            node,
            only,
            ledger_entry,
            metrics: shared.metrics.clone(),
            opened: Instant::now(),
            held: Vec::new(),
            rejecting: BTreeSet::new(),
            log_layer: LogLayer::default(),
            trials: TrialQueue::default(),
            request: std::marker::PhantomData,
        }
    }

    fn on_request(&mut self, request: &R) -> Result<(), Status> {
        if self.stream.supports_slots
            && request.type_url() == SLOT_TYPE_URL
            && let Some(request) = request.as_delta()
        {
            let reply = self.stream.on_slot_request(request, Instant::now());
            self.record_reply(reply);
            return Ok(());
        }
        match self.kind(request.type_url())? {
            Some(ResourceType::Runtime) => {
                let SplitRequest { subscribes, rest } = request.split_runtime(&self.stream);
                if subscribes {
                    self.log_layer.subscribe();
                }
                if let Some(rest) = rest {
                    self.apply(&rest, ResourceType::Runtime);
                }
            }
            Some(kind) => self.apply(request, kind),
            None => {}
        }
        Ok(())
    }

    /// Applies a request to the state machine and the ledger.
    fn apply(&mut self, request: &R, kind: ResourceType) {
        let (nonce, error) = request.reply();
        self.trials.on_reply(nonce, error);
        if self.stream.on_preload_reply(nonce, error.is_some())
            && let Some(error) = error
        {
            tracing::warn!(node = %self.node.id, error, "Envoy rejected the preload listener; new listeners don't wait for their routes");
        }
        let was_resumed = self.stream.is_resumed();
        let reply = request.apply(&mut self.stream, kind, Instant::now());
        if !was_resumed && self.stream.is_resumed() {
            self.ledger_entry.record_resumed();
        }
        let subscribed = self.stream.subscribed(kind).unwrap_or(0);
        self.ledger_entry
            .update(kind, |delivery| delivery.subscribed = subscribed);

        self.record_reply(reply);
    }

    fn record_reply(&mut self, reply: Option<ProxyReply>) {
        // The search that follows a NACK must know what the proxy serves.
        if let Some(version) = self.stream.superseded.take_accepted() {
            self.ledger_entry.record_accepted(&self.node.ir_key, version);
        }
        let at = SystemTime::now();
        match reply {
            Some(ProxyReply::Accepted { kind, version }) => self.record_ack(kind, version, at),
            Some(ProxyReply::Rejected {
                kind,
                version,
                text,
                guilty,
            }) => {
                self.metrics.nack(&self.node.id, kind.type_url());
                let node = &*self.node.id;
                let text = self.stream.with_usual_names(&text);
                tracing::warn!(
                    node,
                    kind = kind.label(),
                    guilty = &*self.stream.with_usual_names(&guilty.join(", ")),
                    text,
                    "Envoy rejected an xDS update (NACK) and keeps its previous configuration"
                );
                self.record_nack(kind, version, text, at);
            }
            Some(ProxyReply::Stale { .. }) | None => {}
        }
    }

    /// Writes an ACK to the ledger. It clears the type's rejection, unless a resource is still rejected.
    fn record_ack(&self, kind: ResourceType, version: String, at: SystemTime) {
        let has_rejected_resource = self.stream.rejected(kind).next().is_some();
        self.ledger_entry.update(kind, |delivery| {
            delivery.acknowledge(version, at);
            if !has_rejected_resource {
                delivery.rejected = None;
            }
        });
    }

    /// Writes a NACK to the ledger, with all resources of its type that are rejected.
    fn record_nack(&mut self, kind: ResourceType, version: String, text: String, at: SystemTime) {
        let mut resources = Vec::new();
        for (name, rejected) in self.stream.rejected(kind) {
            let published = self.stream.published_resource(kind, name, rejected.version);
            resources.push(RejectedResource {
                name: match published {
                    Some(resource) => UsualName::of(&resource.name).as_str().into(),
                    None => self.stream.usual_name(kind, name),
                },
                text: self.stream.with_usual_names(&rejected.text).into(),
                version: format!(
                    "{:016x}",
                    published.map_or(rejected.version, |resource| resource.version)
                ),
            });
        }
        let rejection = NackedResponse {
            version,
            text,
            at,
            resources,
        };
        self.rejecting.insert(kind);
        self.ledger_entry.record_nack(kind, rejection);
    }

    /// The type a request is for; `None` for a type we don't serve, which is never answered.
    fn kind(&self, type_url: &str) -> Result<Option<ResourceType>, Status> {
        match self.only {
            Some(only) if type_url.is_empty() || type_url == only.type_url() => Ok(Some(only)),
            Some(only) => Err(Status::invalid_argument(format!(
                "this service serves {} ({}), but the request is for {type_url}",
                only.label(),
                only.type_url()
            ))),
            None if type_url.is_empty() => Err(Status::invalid_argument(
                "type_url is required on an aggregated (ADS) stream",
            )),
            None => {
                let kind = ResourceType::from_type_url(type_url);
                if kind.is_none() {
                    tracing::debug!(node = %self.node.id, type_url, "a proxy requested an unsupported resource type");
                }
                Ok(kind)
            }
        }
    }

    fn on_snapshot(&mut self, follower: &mut SnapshotWatch) {
        let Some(snapshot) = follower.borrow_and_update().clone() else {
            return;
        };
        if let Some(proxy_version) = self.node.older_envoy()
            && let Some(oldest_allowed) = snapshot.envoy
            && proxy_version < oldest_allowed
        {
            // Its connection causes a translation for its version.
            tracing::debug!(node = %self.node.id, "the snapshot is for a newer Envoy; the proxy waits for the next one");
            return;
        }

        self.ledger_entry.snapshot(&snapshot.version);
        self.metrics.snapshot_delivered(&self.node.id);
        if let Some(snapshot) = self.rate_limit_wait.on_snapshot(snapshot) {
            self.deliver(snapshot);
        }
    }

    /// Passes a snapshot on to the state machine.
    fn deliver(&mut self, snapshot: Arc<ServedSnapshot>) {
        if self.paces_bursts {
            self.pacer.on_snapshot(&mut self.stream, snapshot, Instant::now());
        } else {
            self.stream.on_snapshot(snapshot);
        }
        for kind in ResourceType::ALL {
            // A wildcard subscription's resource count changes with the snapshot.
            if let Some(subscribed) = self.stream.subscribed(kind) {
                self.ledger_entry
                    .update(kind, |delivery| delivery.subscribed = subscribed);
            }
        }
    }

    /// The next response to send, if there is one. The ledger records those that are part of a snapshot.
    fn next_response(&mut self) -> Option<Outgoing> {
        if let Some(response) = self.log_layer.next_response(R::VARIANT) {
            return ResponseChunks::encoded(&response, R::VARIANT).map(|pieces| Ok(Box::new(pieces)));
        }
        // There can be thousands, and they need no further poll.
        if let Some(response) = self.next_slot_response() {
            return Some(response);
        }
        let now = Instant::now();
        if let Some(push) = self.stream.poll_ahead(now) {
            return Some(Self::encode(push));
        }
        if let Some(push) = self.pacer.poll(&mut self.stream, now) {
            self.record_sent(&push);
            return Some(Self::encode(push));
        }
        if let Some(response) = self.next_slot_response() {
            return Some(response);
        }
        let preload = self.stream.poll_preload(now);
        preload.or_else(|| self.trials.poll(&mut self.stream)).map(Self::encode)
    }

    fn next_slot_response(&mut self) -> Option<Outgoing> {
        let response = self.stream.next_slot_response()?;
        ResponseChunks::encoded(&response.encode_to_vec(), R::VARIANT).map(|pieces| Ok(Box::new(pieces)))
    }

    fn record_sent(&self, push: &Push) {
        let subscribed = self.stream.subscribed(push.kind).unwrap_or(0);
        let sent = SentResponse {
            version: push.version_info.clone(),
            nonce: push.nonce.clone(),
            at: SystemTime::now(),
        };
        self.ledger_entry.update(push.kind, |delivery| {
            delivery.subscribed = subscribed;
            delivery.send(sent);
        });
    }

    fn encode(push: Push) -> Outgoing {
        let pieces = ResponseChunks::for_push(push, R::VARIANT).map(Box::new);
        pieces.ok_or_else(|| Status::resource_exhausted("the response is larger than 4 GiB"))
    }

    /// Brings the ledger up to date when there is nothing more to send.
    fn update_ledger(&mut self) {
        if let Some(snapshot) = self.stream.accepted_snapshot() {
            self.ledger_entry
                .record_accepted(&self.node.ir_key, RoutingVersion::of(&snapshot.table));
        }
        self.clear_resolved_rejections();
        self.record_settled_types();
        self.record_held_changes();
        for routes in self.stream.take_renewed_routes() {
            let routes = self.stream.usual_name(ResourceType::Route, &routes);
            tracing::warn!(
                node = %self.node.id,
                listener = &*routes,
                "draining a listener, because replaced JWT filters with a remote JWKS have used up its filter slots"
            );
            self.ledger_entry.record_used_up_slots(&self.node.ir_key, &routes);
        }
    }

    /// Clears rejections that no longer apply: a reverted change leaves nothing to send, so no ACK would clear them.
    fn clear_resolved_rejections(&mut self) {
        let stream = &self.stream;
        for kind in self.rejecting.extract_if(.., |kind| !stream.is_rejecting(*kind)) {
            self.ledger_entry.update(kind, |delivery| delivery.rejected = None);
        }
    }

    /// Records the types with which the proxy is up to date as acknowledged, even if no response was needed.
    fn record_settled_types(&self) {
        for kind in ResourceType::ALL {
            let Some(version) = self.stream.settled(kind) else {
                continue;
            };
            self.ledger_entry.update(kind, |delivery| {
                delivery.is_unsettled = false;
                let acknowledged_version = delivery.acknowledged.as_ref().map(|acked| &acked.version);
                if acknowledged_version != Some(&version) {
                    delivery.acknowledge(version, SystemTime::now());
                }
            });
        }
    }

    /// Writes the held changes to the ledger, if they differ from those last written.
    fn record_held_changes(&mut self) {
        let mut held = Vec::new();
        for (kind, name, hold) in self.stream.held() {
            let change = HeldChange {
                name: self.stream.usual_name(kind, name),
                removal: hold.removal,
                because: self.stream.with_usual_names(&hold.because.to_string()),
            };
            held.push((kind, change));
        }
        if held == self.held {
            return;
        }

        for kind in ResourceType::ALL {
            if self.stream.subscribed(kind).is_none() {
                continue;
            }
            let changes = held
                .iter()
                .filter(|(held_kind, _)| *held_kind == kind)
                .map(|(_, change)| change.clone())
                .collect();
            self.ledger_entry.update(kind, |delivery| delivery.held = changes);
        }
        self.held = held;
    }
}

impl<R> Drop for Session<R> {
    fn drop(&mut self) {
        let delta = self.stream.options.variant == XdsVariant::Delta;
        self.metrics.stream_closed(&self.node.id, delta, self.opened.elapsed());
    }
}
