//! The delivery ledger: what each proxy was sent, ACKed and NACKed, and what is held back from it. Kept per node and
//! type, never per object; readable at any time without querying the proxies.

use std::collections::{BTreeMap, VecDeque};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::SystemTime;

use gateway_api::envoy_proxy::envoy_version::EnvoyVersion;
use gateway_xds::table::{ResourceType, XdsResources};
use tokio::sync::{Notify, mpsc};

use super::node::NodeIdentity;
use super::trial::request::TrialRequest;

/// The delivery state of one connected proxy.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NodeDelivery {
    /// The proxy and its fleet.
    pub node: NodeIdentity,
    /// Since when its oldest stream is open.
    pub connected_since: SystemTime,
    /// Whether its newest stream uses Delta xDS.
    pub delta: bool,
    /// Why it gets no filter slots even if its fleet has them, worded to follow "with".
    pub without_slots: Option<&'static str>,
    /// The version of the snapshot its streams work towards ([`super::cache::ServedSnapshot::version`]); `None`: it waits for
    /// one.
    pub snapshot: Option<String>,
    /// The delivery state by type. A type it never requested is absent.
    pub types: BTreeMap<ResourceType, TypeDelivery>,
}

/// One proxy's delivery state for one type.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct TypeDelivery {
    /// How many resources it subscribes to.
    pub subscribed: usize,
    /// The last response sent.
    pub sent: Option<SentResponse>,
    /// The last response accepted.
    pub acknowledged: Option<AckedResponse>,
    /// The last rejection. Stays until the proxy accepted a replacement of all it rejected.
    pub rejected: Option<NackedResponse>,
    /// Changes that are not sent yet.
    pub held: Vec<HeldChange>,
    /// The timing of the last responses, oldest first.
    pub timings: VecDeque<ResponseTiming>,
    /// Whether the proxy hasn't been up to date since the last response. An ACK of the current version doesn't show
    /// that: a version may take several responses, and a reverted change returns to a version that was ACKed before.
    pub is_unsettled: bool,
}

/// How many responses of one type are remembered for a proxy.
const MAX_TIMINGS: usize = 16;

/// When one response was sent and ACKed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ResponseTiming {
    /// The version of the type.
    pub version: String,
    /// When it was sent.
    pub sent: SystemTime,
    /// When it was accepted, if it was.
    pub acknowledged: Option<SystemTime>,
}

impl TypeDelivery {
    /// Notes that a response went out.
    pub fn send(&mut self, sent: SentResponse) {
        // A later response with the version that the proxy has, such as the removal of a drained cluster, is no change.
        if !self.has_acknowledged(&sent.version) {
            self.push_timing(ResponseTiming {
                version: sent.version.clone(),
                sent: sent.at,
                acknowledged: None,
            });
        }
        self.sent = Some(sent);
        self.is_unsettled = true;
    }

    /// Records that the proxy has `version`: it ACKed a response, or was already up to date with nothing to send.
    pub fn acknowledge(&mut self, version: String, at: SystemTime) {
        let is_repeated = self.has_acknowledged(&version);
        let answered = self
            .timings
            .iter_mut()
            .find(|timing| timing.version == version && timing.acknowledged.is_none());
        match answered {
            Some(timing) => timing.acknowledged = Some(at),
            None if is_repeated => {}
            None => self.push_timing(ResponseTiming {
                version: version.clone(),
                sent: at,
                acknowledged: Some(at),
            }),
        }
        self.acknowledged = Some(AckedResponse { version, at });
    }

    /// Whether the latest timing is that of `version`, and complete.
    fn has_acknowledged(&self, version: &str) -> bool {
        let latest = self.timings.back();
        latest.is_some_and(|timing| timing.version == version && timing.acknowledged.is_some())
    }

    fn push_timing(&mut self, timing: ResponseTiming) {
        if self.timings.len() == MAX_TIMINGS {
            self.timings.pop_front();
        }
        self.timings.push_back(timing);
    }
}

/// A response that was sent.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SentResponse {
    /// The version of the type.
    pub version: String,
    /// The response's nonce.
    pub nonce: String,
    /// When.
    pub at: SystemTime,
}

/// A response that was accepted.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AckedResponse {
    /// The version of the type.
    pub version: String,
    /// When.
    pub at: SystemTime,
}

/// A response that was rejected.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NackedResponse {
    /// The version of the type.
    pub version: String,
    /// Envoy's error message, verbatim.
    pub text: String,
    /// When.
    pub at: SystemTime,
    /// The resources that were rejected and that the proxy has in an older version or not at all.
    pub resources: Vec<RejectedResource>,
}

/// One resource that a proxy rejected.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RejectedResource {
    /// Its name.
    pub name: Arc<str>,
    /// Envoy's error message for it, verbatim.
    pub text: Arc<str>,
    /// The version that was rejected, as on the wire.
    pub version: String,
}

/// A change that is not sent yet.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HeldChange {
    /// The resource.
    pub name: Arc<str>,
    /// Whether it is to be removed.
    pub removal: bool,
    /// A description of why it is held back.
    pub because: String,
}

/// The ledger of all connected proxies. Clones share their content.
#[derive(Clone, Debug, Default)]
pub struct Ledger {
    streams: Arc<Mutex<Streams>>,
    nacked: Arc<Notify>,
    accepted: Arc<Notify>,
    older_connected: Arc<Notify>,
    slots_used_up: Arc<Notify>,
}

#[derive(Debug, Default)]
struct Streams {
    next: u64,
    open: BTreeMap<u64, NodeDelivery>,
    /// Where the open streams take trials. A search sends one at a time.
    trials: BTreeMap<u64, mpsc::UnboundedSender<TrialRequest>>,
    /// What [`Ledger::used_up_slots`] hasn't returned yet.
    used_up_slots: Vec<(Arc<str>, String)>,
    /// What [`Ledger::take_accepted`] hasn't returned yet.
    accepted: BTreeMap<Arc<str>, RoutingVersion>,
    has_resumed_proxy: bool,
}

/// The version of a table's clusters, listeners and routes. Endpoints and certificates also change between translations.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RoutingVersion([String; 3]);

impl RoutingVersion {
    /// The version of `table`.
    pub fn of(table: &XdsResources) -> Self {
        let kinds = [ResourceType::Cluster, ResourceType::Listener, ResourceType::Route];
        Self(kinds.map(|kind| table.of(kind).version_info()))
    }
}

/// A handle to one stream's ledger entry. Dropping it removes the entry.
#[derive(Debug)]
pub struct StreamEntry {
    ledger: Ledger,
    stream: u64,
}

impl Ledger {
    /// An empty ledger.
    pub fn new() -> Self {
        Self::default()
    }

    /// A proxy opened a stream.
    pub fn connect(&self, node: NodeIdentity, delta: bool, at: SystemTime) -> StreamEntry {
        let is_older = node.older_envoy().is_some();
        let stream = self.with(|streams| {
            let stream = streams.next;
            streams.next = stream.wrapping_add(1);
            let delivery = NodeDelivery {
                node,
                connected_since: at,
                delta,
                without_slots: None,
                snapshot: None,
                types: BTreeMap::new(),
            };
            streams.open.insert(stream, delivery);
            stream
        });
        if is_older {
            self.older_connected.notify_one();
        }
        StreamEntry {
            ledger: self.clone(),
            stream,
        }
    }

    /// The IR key and version of each connected proxy that is older than the default version.
    pub fn older_envoys(&self) -> Vec<(Arc<str>, EnvoyVersion)> {
        let mut older = Vec::new();
        self.with(|streams| {
            for NodeDelivery { node, .. } in streams.open.values() {
                if let Some(version) = node.older_envoy() {
                    older.push((Arc::clone(&node.ir_key), version));
                }
            }
        });
        older
    }

    /// Whether a proxy has connected that already had a configuration.
    pub fn has_resumed_proxy(&self) -> bool {
        self.with(|streams| streams.has_resumed_proxy)
    }

    /// Waits until an older proxy has connected since the last call. Supports only one waiter at a time.
    pub async fn older_connected(&self) {
        self.older_connected.notified().await;
    }

    /// All connected proxies, by IR key, then node id. Several streams of one proxy are one entry.
    pub fn read(&self) -> Vec<NodeDelivery> {
        let mut nodes: BTreeMap<(Arc<str>, Arc<str>), NodeDelivery> = BTreeMap::new();
        self.with(|streams| {
            for delivery in streams.open.values() {
                let key = (Arc::clone(&delivery.node.ir_key), Arc::clone(&delivery.node.id));
                if let Some(merged) = nodes.get_mut(&key) {
                    merged.merge(delivery);
                } else {
                    nodes.insert(key, delivery.clone());
                }
            }
        });
        nodes.into_values().collect()
    }

    /// Waits until a proxy has NACKed something since the last call. Supports only one waiter at a time.
    pub async fn nacked(&self) {
        self.nacked.notified().await;
    }

    /// Waits until a proxy drains a listener to get empty slots. Returns the IR key and route configuration of each such
    /// drain since the last call. Supports only one waiter at a time.
    pub async fn used_up_slots(&self) -> Vec<(Arc<str>, String)> {
        self.slots_used_up.notified().await;
        self.with(|streams| std::mem::take(&mut streams.used_up_slots))
    }

    /// Waits until [`Self::take_accepted`] may have something new. Supports only one waiter at a time.
    pub async fn accepted(&self) {
        self.accepted.notified().await;
    }

    /// By IR key, the last table that a proxy has accepted as a whole since the last call.
    pub fn take_accepted(&self) -> BTreeMap<Arc<str>, RoutingVersion> {
        self.with(|streams| std::mem::take(&mut streams.accepted))
    }

    /// The IDs of the proxies of the fleet `ir_key` that have replied to their first listeners.
    /// Each has the number of its newest such stream.
    pub fn started_proxies(&self, ir_key: &str) -> BTreeMap<Arc<str>, u64> {
        let mut started = BTreeMap::new();
        self.with(|streams| {
            for (stream, NodeDelivery { node, types, .. }) in &streams.open {
                if *node.ir_key == *ir_key
                    && let Some(listeners) = types.get(&ResourceType::Listener)
                    && (listeners.acknowledged.is_some() || listeners.rejected.is_some())
                {
                    started.insert(Arc::clone(&node.id), *stream);
                }
            }
        });
        started
    }

    /// Passes `request` to the newest stream for its type of the proxy `node`. Without one, it gets no reply.
    pub(crate) fn send_trial(&self, ir_key: &str, node: &str, request: TrialRequest) {
        self.with(|streams| {
            let newest = streams.open.iter().rfind(|(_, delivery)| {
                let is_proxy = *delivery.node.ir_key == *ir_key && *delivery.node.id == *node;
                is_proxy && delivery.types.contains_key(&request.kind)
            });
            if let Some(sender) = newest.and_then(|(stream, _)| streams.trials.get(stream)) {
                // A stream that is ending drops the request.
                drop(sender.send(request));
            }
        });
    }

    /// How many streams have an unresolved NACK.
    pub fn rejecting(&self) -> usize {
        self.with(|streams| streams.open.values().filter(|stream| stream.has_rejection()).count())
    }

    fn with<T>(&self, work: impl FnOnce(&mut Streams) -> T) -> T {
        work(&mut self.streams.lock().unwrap_or_else(PoisonError::into_inner))
    }
}

impl NodeDelivery {
    fn has_rejection(&self) -> bool {
        self.types.values().any(|delivery| delivery.rejected.is_some())
    }

    /// Merges in the state of a newer stream of the same proxy.
    fn merge(&mut self, younger: &Self) {
        let Self {
            node: _,
            connected_since,
            delta,
            without_slots,
            snapshot,
            types,
        } = younger;
        self.connected_since = self.connected_since.min(*connected_since);
        self.delta = *delta;
        self.without_slots = *without_slots;
        if snapshot.is_some() {
            self.snapshot.clone_from(snapshot);
        }
        for (kind, delivery) in types {
            self.types.insert(*kind, delivery.clone());
        }
    }
}

impl StreamEntry {
    /// Updates the stream's entry for `kind`.
    pub fn update(&self, kind: ResourceType, write: impl FnOnce(&mut TypeDelivery)) {
        self.with(|delivery| write(delivery.types.entry(kind).or_default()));
    }

    /// Records a NACK for `kind`.
    pub fn record_nack(&self, kind: ResourceType, rejection: NackedResponse) {
        self.update(kind, |delivery| delivery.rejected = Some(rejection));
        self.ledger.nacked.notify_one();
    }

    /// Records that a proxy of the fleet `ir_key` has accepted all of the table with this `version`.
    pub(crate) fn record_accepted(&self, ir_key: &Arc<str>, version: RoutingVersion) {
        self.ledger
            .with(|streams| streams.accepted.insert(Arc::clone(ir_key), version));
        self.ledger.accepted.notify_one();
    }

    /// Records that the proxy had a configuration when it connected.
    pub(crate) fn record_resumed(&self) {
        self.ledger.with(|streams| streams.has_resumed_proxy = true);
    }

    /// Records why the proxy gets no filter slots.
    pub(crate) fn record_without_slots(&self, cause: &'static str) {
        self.with(|delivery| delivery.without_slots = Some(cause));
    }

    /// Records that a proxy of the fleet `ir_key` drains the listener with these `routes`, whose slots are used up.
    pub(crate) fn record_used_up_slots(&self, ir_key: &Arc<str>, routes: &str) {
        let drain = (Arc::clone(ir_key), routes.to_owned());
        self.ledger.with(|streams| streams.used_up_slots.push(drain));
        self.ledger.slots_used_up.notify_one();
    }

    /// The trials for this stream.
    pub(crate) fn receive_trials(&self) -> mpsc::UnboundedReceiver<TrialRequest> {
        let (sender, receiver) = mpsc::unbounded_channel();
        self.ledger.with(|streams| streams.trials.insert(self.stream, sender));
        receiver
    }

    /// The stream works towards the snapshot of this version.
    pub fn snapshot(&self, version: &str) {
        self.with(|delivery| delivery.snapshot = Some(version.to_owned()));
    }

    fn with(&self, write: impl FnOnce(&mut NodeDelivery)) {
        self.ledger.with(|streams| {
            if let Some(delivery) = streams.open.get_mut(&self.stream) {
                write(delivery);
            }
        });
    }
}

impl Drop for StreamEntry {
    fn drop(&mut self) {
        self.ledger.with(|streams| {
            streams.open.remove(&self.stream);
            streams.trials.remove(&self.stream);
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn node(id: &str) -> NodeIdentity {
        NodeIdentity {
            id: Arc::from(id),
            ir_key: Arc::from("infra/edge"),
            envoy: None,
        }
    }

    #[test]
    fn ledger_records_send_and_ack_times_of_recent_responses() {
        let at = |seconds| SystemTime::UNIX_EPOCH + std::time::Duration::from_secs(seconds);
        let sent = |version: &str, seconds| SentResponse {
            version: version.into(),
            nonce: String::new(),
            at: at(seconds),
        };
        let mut delivery = TypeDelivery::default();
        delivery.send(sent("a", 1));
        delivery.send(sent("b", 2));
        delivery.acknowledge("b".into(), at(3));
        delivery.acknowledge("c".into(), at(4));
        let passages = delivery.timings.iter().map(|timing| (timing.sent, timing.acknowledged));
        assert_eq!(
            passages.collect::<Vec<_>>(),
            [(at(1), None), (at(2), Some(at(3))), (at(4), Some(at(4)))]
        );
        for second in 0..100 {
            delivery.send(sent("d", second));
        }
        assert_eq!(delivery.timings.len(), MAX_TIMINGS);
    }

    #[test]
    fn a_stream_is_rejecting_until_its_nack_is_resolved() {
        let ledger = Ledger::new();
        let at = SystemTime::UNIX_EPOCH;
        let stream = ledger.connect(node("a"), true, at);
        let _other = ledger.connect(node("b"), true, at);
        let rejection = NackedResponse {
            version: "1".into(),
            text: "no".into(),
            at,
            resources: Vec::new(),
        };
        stream.record_nack(ResourceType::Route, rejection);
        assert_eq!(ledger.rejecting(), 1);
        stream.update(ResourceType::Route, |delivery| delivery.rejected = None);
        assert_eq!(ledger.rejecting(), 0);
    }

    #[test]
    fn streams_of_one_proxy_are_one_entry_and_disappear_with_the_last() {
        let ledger = Ledger::new();
        let at = SystemTime::UNIX_EPOCH;
        let first = ledger.connect(node("b"), true, at);
        let second = ledger.connect(node("b"), true, at);
        let _other = ledger.connect(node("a"), false, at);
        first.update(ResourceType::Cluster, |delivery| delivery.subscribed = 1);
        second.update(ResourceType::Route, |delivery| delivery.subscribed = 2);
        let read = ledger.read();
        assert_eq!(
            read.iter().map(|delivery| &*delivery.node.id).collect::<Vec<_>>(),
            ["a", "b"]
        );
        assert_eq!(read.last().map(|delivery| delivery.types.len()), Some(2));
        drop((first, second));
        assert_eq!(ledger.read().len(), 1);
    }
}
