//! One gRPC stream: drives a [`Stream`] from requests, snapshots and timers, and updates its ledger entry and the
//! metrics.

use std::collections::{BTreeSet, VecDeque};
use std::pin::pin;
use std::sync::Arc;
use std::time::{Duration, Instant, SystemTime};

use envoy_types::pb::envoy::config::core::v3::Node;
use envoy_types::pb::envoy::service::discovery::v3::{DeltaDiscoveryRequest, DiscoveryRequest};
use gateway_shared::xds::request_log::{LogClass, TOKEN_BUCKET_TYPE_URL};
use gateway_shared::xds::table::ResourceType;
use tokio::sync::{mpsc, watch};
use tokio_stream::{Stream as AsyncStream, StreamExt};
use tonic::Status;
use tonic::metadata::MetadataMap;

use super::authentication::ProxyAuthenticator;
use super::cache::{SnapshotCache, SnapshotWatch};
use super::ledger::{HeldChange, Ledger, NackedResponse, RejectedResource, SentResponse, StreamEntry};
use super::metrics::XdsMetrics;
use super::node::NodeIdentity;
use super::token_buckets;
use crate::program::waiting::{sleep_until, with_jitter};
use crate::xds::protocol::hold::Hold;
use crate::xds::protocol::stream::{ProxyReply, StreamOptions, XdsStream, XdsVariant};
use crate::xds::protocol::wire::ResponseChunks;
use crate::xds::protocol::{delta, sotw};

/// A request of either xDS variant.
pub(super) trait Request: prost::Message + Default + 'static {
    /// Delta or SotW.
    const VARIANT: XdsVariant;
    /// The request's `node`, if it has one.
    fn node(&self) -> Option<&Node>;
    /// The type it is about; empty if the service implies it.
    fn type_url(&self) -> &str;
    /// Applies the request to the state machine.
    fn apply(&self, stream: &mut XdsStream, kind: ResourceType, now: Instant) -> Option<ProxyReply>;
    /// The encoded response, if it asks for token buckets.
    fn token_buckets(&self) -> Option<Vec<u8>>;
}

impl Request for DeltaDiscoveryRequest {
    const VARIANT: XdsVariant = XdsVariant::Delta;

    fn node(&self) -> Option<&Node> {
        self.node.as_ref()
    }

    fn type_url(&self) -> &str {
        &self.type_url
    }

    fn apply(&self, stream: &mut XdsStream, kind: ResourceType, now: Instant) -> Option<ProxyReply> {
        delta::on_request(stream, kind, self, now)
    }

    fn token_buckets(&self) -> Option<Vec<u8>> {
        token_buckets::delta(self)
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

    fn apply(&self, stream: &mut XdsStream, kind: ResourceType, now: Instant) -> Option<ProxyReply> {
        sotw::on_request(stream, kind, self, now)
    }

    fn token_buckets(&self) -> Option<Vec<u8>> {
        token_buckets::sotw(self)
    }
}

/// What all streams of a server share.
#[derive(Clone, Debug)]
pub(super) struct SessionContext {
    pub(super) cache: SnapshotCache,
    pub(super) ledger: Ledger,
    pub(super) metrics: XdsMetrics,
    pub(super) hold_limit: Duration,
    /// The approximate age after which a stream is closed as soon as it is idle.
    pub(super) age: Duration,
    /// How long after that age a busy stream may stay open.
    pub(super) grace: Duration,
    /// Checks the token of every stream.
    pub(super) authentication: Option<ProxyAuthenticator>,
    /// Becomes true when the server stops; streams end then.
    pub(super) stopping: watch::Receiver<bool>,
}

/// What a stream sends: responses, and at most one error, which ends it.
pub(super) type Outgoing = Result<Box<ResponseChunks>, Status>;

/// The response channel. It is bounded: while the proxy doesn't read, nothing is computed for it, and afterwards it
/// gets the latest state.
pub(super) type Responses = mpsc::Sender<Outgoing>;

/// Serves one stream until it ends. `only`: the type of a single-type service; `None` for ADS.
pub(super) async fn serve<R: Request>(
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
    if let Some(authentication) = &shared.authentication
        && let Err(refused) = authentication.check(metadata, &node).await
    {
        shared.metrics.stream_refused();
        tracing::warn!(node = %node.id, ir_key = %node.ir_key, why = refused.message(), "xDS stream failed authentication");
        return Err(refused);
    }
    let mut session = Session::<R>::new(shared, only, node);
    session.on_request(&first)?;
    // It lists every extension and resource that the proxy has.
    drop(first);
    let mut follower = shared.cache.follow(&session.node.ir_key);
    session.on_snapshot(&mut follower);

    let old = Instant::now() + with_jitter(shared.age);
    let mut idle = false;
    loop {
        let deadline = session.stream.next_deadline();
        let end = if idle && session.stream.is_quiet() {
            old
        } else {
            old + shared.grace
        };
        tokio::select! {
            request = requests.next() => match request {
                Some(request) => session.on_request(&request.inspect_err(log_invalid_request)?)?,
                // The proxy closed the stream or the connection broke: either way it reconnects by itself.
                None => return Ok(()),
            },
            changed = follower.changed() => match changed {
                Ok(()) => session.on_snapshot(&mut follower),
                Err(_) => return Ok(()),
            },
            permit = responses.reserve(), if !idle => {
                let Ok(permit) = permit else { return Ok(()) };
                match session.next().transpose()? {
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
            () = sleep_until(Some(end)) => {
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

fn log_invalid_request(status: &Status) {
    tracing::warn!(why = status.message(), "closing an xDS stream with an invalid request");
}

/// A stream whose proxy has identified itself.
struct Session<R> {
    stream: XdsStream,
    node: NodeIdentity,
    only: Option<ResourceType>,
    ledger_entry: StreamEntry,
    metrics: XdsMetrics,
    opened: Instant,
    /// The held changes last written to the ledger, so that it is written only when they change.
    held: Vec<(ResourceType, HeldChange)>,
    /// The types of which the ledger shows a rejection.
    rejecting: BTreeSet<ResourceType>,
    /// The responses with token buckets that are still to be sent. Listeners wait for them.
    token_buckets: VecDeque<Vec<u8>>,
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
        Self {
            stream: XdsStream::new(options),
            node,
            only,
            ledger_entry,
            metrics: shared.metrics.clone(),
            opened: Instant::now(),
            held: Vec::new(),
            rejecting: BTreeSet::new(),
            token_buckets: VecDeque::new(),
            request: std::marker::PhantomData,
        }
    }

    fn on_request(&mut self, request: &R) -> Result<(), Status> {
        if self.only.is_none() && request.type_url() == TOKEN_BUCKET_TYPE_URL {
            self.token_buckets.extend(request.token_buckets());
            // A client that doesn't read can't make the queue grow.
            self.token_buckets
                .drain(..self.token_buckets.len().saturating_sub(4 * LogClass::ALL.len()));
            return Ok(());
        }
        let Some(kind) = self.kind(request.type_url())? else {
            return Ok(());
        };
        let event = request.apply(&mut self.stream, kind, Instant::now());
        let at = SystemTime::now();
        let subscribed = self.stream.subscribed(kind).unwrap_or(0);
        let settled = self.stream.rejected(kind).next().is_none();
        self.ledger_entry
            .update(kind, |delivery| delivery.subscribed = subscribed);
        match event {
            Some(ProxyReply::Accepted { kind, version }) => self.ledger_entry.update(kind, |delivery| {
                delivery.acknowledge(version, at);
                if settled {
                    delivery.rejected = None;
                }
            }),
            Some(ProxyReply::Rejected {
                kind,
                version,
                text,
                guilty,
            }) => {
                self.metrics.nack(&self.node.id, kind.type_url());
                let node = &*self.node.id;
                tracing::warn!(
                    node,
                    kind = kind.label(),
                    ?guilty,
                    text,
                    "Envoy rejected an xDS update (NACK) and keeps its previous configuration"
                );
                let resources = self
                    .stream
                    .rejected(kind)
                    .map(|(name, rejected)| RejectedResource {
                        name: Arc::clone(name),
                        text: Arc::clone(&rejected.text),
                        version: format!("{:016x}", rejected.version),
                    })
                    .collect();
                self.rejecting.insert(kind);
                self.ledger_entry.record_nack(
                    kind,
                    NackedResponse {
                        version,
                        text,
                        at,
                        resources,
                    },
                );
            }
            Some(ProxyReply::Stale { .. }) | None => {}
        }
        Ok(())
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
        if self
            .node
            .older_envoy()
            .is_some_and(|envoy| Some(envoy) < snapshot.envoy)
        {
            // Its connection causes a translation for its version.
            tracing::debug!(node = %self.node.id, "the snapshot is for a newer Envoy; the proxy waits for the next one");
            return;
        }
        self.ledger_entry.snapshot(&snapshot.version);
        self.metrics.snapshot_delivered(&self.node.id);
        self.stream.on_snapshot(snapshot);
        for kind in ResourceType::ALL {
            // A wildcard subscription's resource count changes with the snapshot.
            if let Some(subscribed) = self.stream.subscribed(kind) {
                self.ledger_entry
                    .update(kind, |delivery| delivery.subscribed = subscribed);
            }
        }
    }

    fn next(&mut self) -> Option<Outgoing> {
        if let Some(response) = self.token_buckets.pop_front() {
            return ResponseChunks::encoded(&response, R::VARIANT).map(|pieces| Ok(Box::new(pieces)));
        }
        let push = self.stream.poll(Instant::now())?;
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
        let pieces = ResponseChunks::of(push, R::VARIANT).map(Box::new);
        Some(pieces.ok_or_else(|| Status::resource_exhausted("the response is larger than 4 GiB")))
    }

    /// Writes the held changes to the ledger, and clears rejections that no longer apply: a reverted change leaves
    /// nothing to send, so no ACK would clear them.
    fn update_ledger(&mut self) {
        let stream = &self.stream;
        for kind in self.rejecting.extract_if(.., |kind| !stream.is_rejecting(*kind)) {
            self.ledger_entry.update(kind, |delivery| delivery.rejected = None);
        }
        for kind in ResourceType::ALL {
            if let Some(version) = stream.settled(kind) {
                self.ledger_entry.update(kind, |delivery| {
                    delivery.is_unsettled = false;
                    if delivery
                        .acknowledged
                        .as_ref()
                        .is_none_or(|known| known.version != version)
                    {
                        delivery.acknowledge(version, SystemTime::now());
                    }
                });
            }
        }
        let line = |(kind, name, hold): (ResourceType, &Arc<str>, &Hold)| {
            (
                kind,
                HeldChange {
                    name: Arc::clone(name),
                    removal: hold.removal,
                    because: hold.because.to_string(),
                },
            )
        };
        let held: Vec<_> = self.stream.held().map(line).collect();
        if held == self.held {
            return;
        }
        for kind in ResourceType::ALL
            .into_iter()
            .filter(|kind| self.stream.subscribed(*kind).is_some())
        {
            let of_kind = held
                .iter()
                .filter(|(it, _)| *it == kind)
                .map(|(_, held)| held.clone())
                .collect();
            self.ledger_entry.update(kind, |delivery| delivery.held = of_kind);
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
