//! One stream's protocol as a state machine without IO: what the proxy subscribed to, has and rejected, and what is in
//! flight. Delta and SotW share it; [`crate::protocol::push`] decides what is sent next.
//!
//! The central value is, for each type, `known`: the resources the proxy has once everything in flight is ACKed. It is
//! compared with the snapshot only where something changed (`dirty`), so a publication's cost is proportional to its
//! changes.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::{Duration, Instant};

use gateway_xds::MetadataScope;
use gateway_xds::table::{Resource, ResourceType, ResourcesOfType, XdsResourceChange};

use super::slots::state::ProxySlots;
use crate::cache::{Names, Snapshot};
use crate::protocol::hold::Hold;
use crate::protocol::preload::state::Preload;
use crate::protocol::rejection::{self, ParsedNack};
use crate::protocol::startup::Startup;
use crate::protocol::subscription::{Subscription, SubscriptionChange};

/// How long to wait after a reconnect for the proxy to report all its resources: it requests one type after another.
pub(super) const RESUME_PAUSE: Duration = Duration::from_secs(2);

/// How long a proxy drains a replaced listener, unless it is configured otherwise.
pub const DEFAULT_DRAIN_TIME: Duration = Duration::from_mins(1);

/// How a stream behaves.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct StreamOptions {
    /// Delta or SotW.
    pub variant: XdsVariant,
    /// Whether several types share the stream (ADS) and are pushed make-before-break.
    pub ordered: bool,
    /// How long a push may wait for a cluster that was sent and not acknowledged, or was rejected.
    pub hold_limit: Duration,
}

/// The two variants of the xDS protocol.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum XdsVariant {
    /// Incremental: responses carry what changed.
    Delta,
    /// State of the world: responses for listeners and clusters carry all of them.
    Sotw,
}

/// The ACK or NACK that a request carried.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ProxyReply {
    /// The proxy accepted a response.
    Accepted {
        /// The type of the response.
        kind: ResourceType,
        /// Its version.
        version: String,
    },
    /// The proxy rejected a response.
    Rejected {
        /// The type of the response.
        kind: ResourceType,
        /// Its version.
        version: String,
        /// Envoy's error message.
        text: String,
        /// The resources identified as rejected; empty while bisection is still looking for them.
        guilty: Vec<Arc<str>>,
    },
    /// The request's nonce matches no response in flight; its ACK or NACK was ignored.
    Stale {
        /// The type of the request.
        kind: ResourceType,
    },
}

/// A resource the proxy rejected. It isn't resent until its content changes or the cause may have gone away.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RejectedVersion {
    /// The version that was rejected.
    pub version: u64,
    /// When.
    pub at: Instant,
    /// Envoy's error message.
    pub text: Arc<str>,
    /// Whether the same version is retried.
    pub retry: ResendPolicy,
    /// How often this version was rejected.
    pub times: u32,
}

/// Whether a rejected resource is resent unchanged.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ResendPolicy {
    /// It would be rejected again.
    Never,
    /// The cause may be temporary: retry at this time.
    At(Instant),
    /// The retry is due.
    Due,
}

/// The initial and maximum backoff for retrying a listener whose port is in use; it doubles each time.
const PORT_PAUSE: Duration = Duration::from_secs(1);
const PORT_PAUSE_LIMIT: Duration = Duration::from_secs(30);

impl RejectedVersion {
    /// The rejection of `resource`, which had already been rejected `times_before` times.
    pub(super) fn new(resource: &Resource, text: &Arc<str>, times_before: u32, now: Instant) -> Self {
        let retry = if rejection::is_port_in_use(text, &resource.name) {
            let pause = PORT_PAUSE.saturating_mul(1 << times_before.min(5));
            ResendPolicy::At(now + pause.min(PORT_PAUSE_LIMIT))
        } else {
            ResendPolicy::Never
        };
        Self {
            version: resource.version,
            at: now,
            text: Arc::clone(text),
            retry,
            times: times_before.saturating_add(1),
        }
    }

    /// When it is retried, if that is scheduled.
    const fn retry_at(&self) -> Option<Instant> {
        match self.retry {
            ResendPolicy::At(at) => Some(at),
            ResendPolicy::Never | ResendPolicy::Due => None,
        }
    }

    /// Whether `version` is the rejected one and no retry is due.
    pub(super) fn blocks(&self, version: u64) -> bool {
        self.version == version && self.retry != ResendPolicy::Due
    }
}

/// A response in flight.
#[derive(Clone, Debug)]
pub(super) struct InFlightResponse {
    pub(super) nonce: String,
    pub(super) version: String,
    pub(super) sent_at: Instant,
    pub(super) items: Vec<SentChange>,
}

/// What a response changes for one resource.
#[derive(Clone, Debug)]
pub(super) struct SentChange {
    pub(super) name: Arc<str>,
    pub(super) before: Option<Arc<Resource>>,
    pub(super) after: Option<Arc<Resource>>,
    /// How often the proxy has already rejected this version.
    pub(super) rejections: u32,
}

impl SentChange {
    /// Whether it sends a resource that the proxy has neither had nor rejected.
    pub(super) const fn is_first_try(&self) -> bool {
        self.before.is_none() && self.after.is_some() && self.rejections == 0
    }
}

/// Resources from a response whose NACK named none of them. They are resent separately, in halves, until the rejected
/// one is found.
#[derive(Clone, Debug)]
pub(super) struct Suspects {
    pub(super) names: BTreeSet<Arc<str>>,
    pub(super) since: Instant,
}

/// One type on one stream.
#[derive(Debug, Default)]
pub(super) struct TypeState {
    pub(super) subscription: Subscription,
    /// The resources the proxy has once everything in flight is ACKed.
    pub(super) known: ResourcesOfType,
    /// Names where `known` may differ from what is wanted.
    pub(super) dirty: BTreeSet<Arc<str>>,
    /// Names that need a response even if the resource is unchanged or doesn't exist.
    pub(super) requested: BTreeSet<Arc<str>>,
    /// A response is owed even if it is empty (first wildcard request).
    pub(super) owes_response: bool,
    pub(super) in_flight: VecDeque<InFlightResponse>,
    pub(super) rejected: BTreeMap<Arc<str>, RejectedVersion>,
    pub(super) suspects: VecDeque<Suspects>,
    pub(super) held: BTreeMap<Arc<str>, Hold>,
    /// The part of `known` that the snapshot no longer has. It doesn't make the proxy count as behind.
    pub(super) retained: BTreeMap<Arc<str>, RetentionPhase>,
    /// The retained clusters that the snapshot has again.
    pub(super) revived: BTreeSet<Arc<str>>,
    /// The version a SotW wildcard client reconnected with, until it has been compared with a snapshot.
    pub(super) resumes: Option<String>,
    pub(super) last_nonce: String,
    /// Whether `known` has versions from an earlier stream that weren't examined for metadata yet.
    pub(super) has_new_initial_versions: bool,
    /// Whether the proxy has rejected a response, and may have [stored](super::rejection::secrets) it all the same.
    pub(super) has_stored_rejected: bool,
}

/// The fleet's first reader of metadata has appeared, and the proxy may lack the metadata.
#[derive(Debug)]
pub(super) struct ReaderArrival {
    /// What the proxy had then.
    pub(super) before: BTreeMap<ResourceType, ResourcesOfType>,
    /// When the wait for the metadata began; `None` until the next poll.
    pub(super) since: Option<Instant>,
}

/// The fleet's last reader of metadata has gone, and the proxy may still have it.
#[derive(Debug)]
pub(super) struct ReaderDeparture {
    /// The metadata that the reader needs.
    pub(super) scope: MetadataScope,
    /// What the proxy had then.
    pub(super) before: BTreeMap<ResourceType, ResourcesOfType>,
    /// How long the proxy drains a replaced listener.
    pub(super) drain_time: Duration,
    /// When the metadata goes; `None` until the proxy has accepted listeners and routes without the reader.
    pub(super) until: Option<Instant>,
}

/// Why the proxy keeps a resource that the snapshot no longer has.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum RetentionPhase {
    /// The proxy may still give it new requests.
    InUse,
    /// Its replacement has served since then. Earlier requests and draining connections may use it.
    Draining(Instant),
    /// Its removal is about to be sent.
    Expired,
}

/// What a stream knows about the clusters that its proxy retains.
#[derive(Debug, Default)]
pub(super) struct ClusterRetention {
    /// When the next of them may move on.
    pub(super) deadline: Option<Instant>,
    /// The longest drain time that the proxy may have been started with.
    pub(super) drain_time: Duration,
    /// Earlier versions of listeners, which serve or drain while the proxy subscribes to their routes.
    pub(super) replaced_listeners: Vec<Arc<Resource>>,
    /// The clusters that the proxy reconnected with, until it has no listener or routes of unknown content.
    pub(super) reported: Option<ResourcesOfType>,
    /// A cache of the clusters that old listeners and route configurations mention, by their versions.
    pub(super) mentions: BTreeMap<u64, Names>,
    /// The retained clusters that can overwrite the gauges of their replacements.
    pub(super) gauge_writers: BTreeSet<Arc<str>>,
    /// When those gauges are set again.
    pub(super) next_gauge_refresh: Option<Instant>,
    /// The usual names of the clusters whose gauges may be wrong.
    pub(super) stale_gauges: BTreeSet<String>,
}

/// The state machine of one stream.
#[derive(Debug)]
pub struct XdsStream {
    pub(crate) options: StreamOptions,
    /// The snapshot that the stream was given. The versions of types that it reports are those of this one.
    pub(crate) published: Option<Arc<Snapshot>>,
    /// What the proxy is to have: `published`, with metadata during a departure.
    pub(super) snapshot: Option<Arc<Snapshot>>,
    pub(super) arrival: Option<ReaderArrival>,
    pub(super) departure: Option<ReaderDeparture>,
    /// The proxy's drain time, unless a snapshot has one.
    pub(crate) default_drain_time: Duration,
    pub(super) types: BTreeMap<ResourceType, TypeState>,
    /// When the proxy reconnected with resources from an earlier stream, if it did.
    pub(super) resumed_at: Option<Instant>,
    /// Whether a resource that the proxy got on an earlier stream was replaced.
    pub(super) has_replaced_unknown: bool,
    pub(super) responses: u64,
    pub(super) retention: ClusterRetention,
    pub(super) startup: Startup,
    /// Whether the proxy gets listeners with filter slots, if its fleet has them.
    pub supports_slots: bool,
    pub(super) slots: ProxySlots,
    /// Whether the proxy is an Envoy that can get the [preload listener](super::preload).
    pub(crate) supports_preload: bool,
    pub(super) preload: Preload,
}

impl XdsStream {
    /// A new stream, before any request.
    pub fn new(options: StreamOptions) -> Self {
        Self {
            options,
            published: None,
            snapshot: None,
            arrival: None,
            departure: None,
            default_drain_time: DEFAULT_DRAIN_TIME,
            types: BTreeMap::new(),
            resumed_at: None,
            has_replaced_unknown: false,
            responses: 0,
            retention: ClusterRetention::default(),
            supports_slots: false,
            slots: ProxySlots::default(),
            supports_preload: false,
            preload: Preload::default(),
            startup: if options.ordered {
                Startup::Loading
            } else {
                Startup::Done
            },
        }
    }

    /// Applies the fleet's new snapshot. The cost is proportional to the changes in subscribed types.
    pub fn on_snapshot(&mut self, snapshot: Arc<Snapshot>) {
        self.note_readers(&snapshot);
        self.retention.drain_time = self.retention.drain_time.max(self.drain_time_of(&snapshot));
        self.published = Some(Arc::clone(&snapshot));
        if let Some(departure) = &self.departure {
            self.serve(snapshot.with_metadata(departure.scope));
        } else {
            self.serve(snapshot);
        }
    }

    /// Makes `snapshot` what the proxy is to have.
    pub(super) fn serve(&mut self, mut snapshot: Arc<Snapshot>) {
        if !self.supports_slots && snapshot.table.slot_inputs().is_some() {
            snapshot = snapshot.variant(Arc::new(snapshot.table.without_slots()));
        }
        snapshot = self.with_renewed_slots(snapshot);
        for (kind, state) in &mut self.types {
            let newer = snapshot.table.of(*kind);
            state.subscription.rebase(newer);
            match &self.snapshot {
                Some(old) => state.mark_dirty(old.table.of(*kind).changes(newer)),
                None => state.compare_all(newer),
            }
        }
        self.snapshot = Some(snapshot);
    }

    /// When to call [`Self::poll`] again though nothing happened.
    pub fn next_deadline(&self) -> Option<Instant> {
        let deadlines = self.types.values().flat_map(TypeState::deadlines);
        let metadata_goes = self.departure.as_ref().and_then(|departure| departure.until);
        let others = [
            self.startup.deadline(),
            metadata_goes,
            self.retention.deadline,
            self.retention.next_gauge_refresh,
            self.slots.deadline,
            self.preload.deadline,
        ];
        deadlines.chain(others.into_iter().flatten()).min()
    }

    /// Whether a response of one of these `kinds` that was sent at or after `since` has no ACK or NACK yet.
    pub fn awaits_reply(&self, kinds: &[ResourceType], since: Instant) -> bool {
        let states = kinds.iter().filter_map(|kind| self.types.get(kind));
        states
            .filter_map(|state| state.in_flight.back())
            .any(|flight| flight.sent_at >= since)
            || (kinds.contains(&ResourceType::Route) && self.slots.awaits_reply())
    }

    /// What is not sent yet, and why.
    pub fn held(&self) -> impl Iterator<Item = (ResourceType, &Arc<str>, &Hold)> {
        self.types
            .iter()
            .flat_map(|(kind, state)| state.held.iter().map(|(name, hold)| (*kind, name, hold)))
    }

    /// What the proxy rejected and still has in an older version, or not at all.
    pub fn rejected(&self, kind: ResourceType) -> impl Iterator<Item = (&Arc<str>, &RejectedVersion)> {
        self.types
            .get(&kind)
            .into_iter()
            .flat_map(|state| state.rejected.iter())
    }

    /// Whether a rejection of `kind` is still current: a resource is rejected, or bisection is still looking for one.
    pub fn is_rejecting(&self, kind: ResourceType) -> bool {
        self.types.get(&kind).is_some_and(TypeState::has_unaccepted_changes)
    }

    /// How many resources of `kind` the proxy subscribes to; `None` if it never asked for the type.
    pub fn subscribed(&self, kind: ResourceType) -> Option<usize> {
        let state = self.types.get(&kind)?;
        if !state.subscription.is_wildcard() {
            return Some(state.subscription.name_count());
        }
        match &self.snapshot {
            Some(snapshot) => Some(snapshot.table.of(kind).len()),
            None => Some(0),
        }
    }

    /// The current version of `kind`, if the proxy is fully up to date with it: nothing is in flight, held or rejected.
    /// A proxy that reconnects up to date gets there without any ACK on this stream.
    pub fn settled(&self, kind: ResourceType) -> Option<String> {
        let state = self.types.get(&kind)?;
        if state.has_unsent_changes() || state.has_unaccepted_changes() {
            return None;
        }
        let published = self.published.as_ref()?;
        Some(published.table.of(kind).version_info())
    }

    /// Whether nothing is in flight or waiting to be sent.
    pub fn is_quiet(&self) -> bool {
        self.types
            .values()
            .all(|state| state.in_flight.is_empty() && state.dirty.is_empty())
    }

    /// The state of `kind`, and whether this is the first request for it on this stream.
    pub(super) fn type_state(&mut self, kind: ResourceType) -> (&mut TypeState, bool) {
        let first = !self.types.contains_key(&kind);
        if kind == ResourceType::Listener {
            self.startup = Startup::Done;
        }
        (self.types.entry(kind).or_default(), first)
    }

    /// Applies a subscription change: marks newly subscribed names dirty and forgets unsubscribed ones.
    pub(super) fn apply_subscription_change(&mut self, kind: ResourceType, change: SubscriptionChange) {
        let Some(state) = self.types.get_mut(&kind) else { return };
        let table = self.snapshot.as_ref().map(|snapshot| snapshot.table.of(kind));
        let SubscriptionChange {
            added,
            removed,
            wildcard_began,
            wildcard_ended,
        } = change;

        if let Some(table) = table
            && !added.is_empty()
        {
            state.subscription.rebase(table);
        }

        if wildcard_ended {
            state.forget_unsubscribed();
        }
        for name in removed {
            if state.subscription.is_wildcard() {
                // The client can't know whether the wildcard still covers this name: resend the resource, or its
                // removal.
                state.resend(name);
            } else {
                state.forget(&name);
            }
        }

        if wildcard_began && let Some(table) = table {
            state.compare_all(table);
        }
        state.dirty.extend(added);
    }

    /// Handles an ACK of the response `nonce`, or a NACK if `error` is set.
    pub(super) fn on_reply(
        &mut self,
        kind: ResourceType,
        nonce: &str,
        error: Option<&str>,
        now: Instant,
    ) -> ProxyReply {
        let variant = self.options.variant;
        let Some(state) = self.types.get_mut(&kind) else {
            return ProxyReply::Stale { kind };
        };
        let Some(mut flight) = state.take_answered(nonce, variant) else {
            return ProxyReply::Stale { kind };
        };

        match error {
            None => {
                self.retry_after_ack(kind, &flight.items);
                ProxyReply::Accepted {
                    kind,
                    version: flight.version,
                }
            }
            Some(text) => {
                let version = flight.version.clone();
                if kind == ResourceType::Secret {
                    state.note_stored_secrets(&mut flight.items);
                }
                let guilty = state.reject(flight, text, now);
                ProxyReply::Rejected {
                    kind,
                    version,
                    text: text.to_owned(),
                    guilty,
                }
            }
        }
    }
}

impl TypeState {
    /// When each hold ends, and each retry is due.
    fn deadlines(&self) -> impl Iterator<Item = Instant> {
        let holds = self.held.values().filter_map(|hold| hold.until);
        let retries = self.rejected.values().filter_map(RejectedVersion::retry_at);
        holds.chain(retries)
    }

    /// Whether the proxy may still have to be sent something.
    fn has_unsent_changes(&self) -> bool {
        !self.dirty.is_empty()
            || !self.requested.is_empty()
            || self.owes_response
            || self.resumes.is_some()
            || !self.held.is_empty()
    }

    /// Whether something that was sent is still in flight, was rejected, or is suspected of a rejection.
    fn has_unaccepted_changes(&self) -> bool {
        let has_suspects = self.suspects.iter().any(|group| !group.names.is_empty());
        has_suspects || !self.in_flight.is_empty() || !self.rejected.is_empty()
    }

    /// The changes of all responses in flight, oldest first.
    pub(super) fn changes_in_flight(&self) -> impl Iterator<Item = &SentChange> {
        self.in_flight.iter().flat_map(|flight| &flight.items)
    }

    /// Whether a response in flight changes the resource `name`.
    pub(super) fn is_in_flight(&self, name: &str) -> bool {
        self.changes_in_flight().any(|item| &*item.name == name)
    }

    /// Sends the resource `name`, or its removal, even if it is unchanged.
    pub(super) fn resend(&mut self, name: Arc<str>) {
        self.requested.insert(Arc::clone(&name));
        self.dirty.insert(name);
    }

    /// Removes the response `nonce` from those in flight, and returns it.
    fn take_answered(&mut self, nonce: &str, variant: XdsVariant) -> Option<InFlightResponse> {
        let position = self.in_flight.iter().position(|flight| flight.nonce == nonce)?;
        match variant {
            XdsVariant::Delta => self.in_flight.remove(position),
            XdsVariant::Sotw => {
                // An answer in SotW is about the whole state, so it settles the responses before it as well.
                self.in_flight.drain(..position);
                self.in_flight.pop_front()
            }
        }
    }

    /// Marks the changed resources that the client subscribes to as dirty.
    fn mark_dirty<'a>(&mut self, changes: impl Iterator<Item = XdsResourceChange<'a>>) {
        for change in changes {
            let name = match change {
                XdsResourceChange::Updated(resource) => &resource.name,
                XdsResourceChange::Removed(name) => name,
            };
            if self.subscription.wants(name) {
                self.dirty.insert(Arc::clone(name));
            }
        }
    }

    /// Marks as dirty everything in which the client differs from `table`; used on its first request and on the first
    /// snapshot.
    pub(super) fn compare_all(&mut self, table: &ResourcesOfType) {
        if let Some(resumed_version) = self.resumes.take()
            && resumed_version == table.version_info()
        {
            self.known = table.clone();
            self.owes_response = false;
            self.dirty.clear();
            return;
        }

        self.recognise(table);
        let known = std::mem::take(&mut self.known);
        self.mark_dirty(known.changes(table));
        self.known = known;
        // Requested names that don't exist still need a response.
        self.dirty.extend(self.requested.iter().cloned());
    }

    /// Fills in the content of resources the client has from an earlier stream, where `table` has the same version.
    pub(super) fn recognise(&mut self, table: &ResourcesOfType) {
        let mut recognised = Vec::new();
        for placeholder in self.known.iter().filter(|known| known.body.is_empty()) {
            if let Some(resource) = table.get(&placeholder.name)
                && resource.version == placeholder.version
            {
                recognised.push(Arc::clone(resource));
            }
        }
        for resource in recognised {
            self.known.insert(resource);
        }
    }

    /// Marks rejected resources whose retry is due as dirty.
    pub(super) fn retry_due(&mut self, now: Instant) {
        for (name, rejected) in &mut self.rejected {
            if rejected.retry_at().is_some_and(|at| at <= now) {
                rejected.retry = ResendPolicy::Due;
                self.dirty.insert(Arc::clone(name));
            }
        }
    }

    /// Forgets the resources that only an ended wildcard subscription covered.
    fn forget_unsubscribed(&mut self) {
        let mut names: Vec<_> = self.known.iter().map(|known| Arc::clone(&known.name)).collect();
        names.extend(self.dirty.iter().cloned());
        for name in names {
            if !self.subscription.wants(&name) {
                self.forget(&name);
            }
        }
    }

    /// The client no longer wants `name`, and may throw it away without being told.
    fn forget(&mut self, name: &Arc<str>) {
        self.known.remove(name);
        self.dirty.remove(name);
        self.requested.remove(name);
        self.rejected.remove(name);
        self.held.remove(name);
        self.retained.remove(name);
        for group in &mut self.suspects {
            group.names.remove(name);
        }
    }

    /// Handles a NACK of `flight`: the client keeps what it had. Returns the resources that the NACK names as the
    /// cause.
    fn reject(&mut self, flight: InFlightResponse, text: &str, now: Instant) -> Vec<Arc<str>> {
        let InFlightResponse {
            nonce: _,
            version: _,
            sent_at: _,
            items,
        } = flight;
        let updated: Vec<_> = items
            .iter()
            .filter(|item| item.after.is_some())
            .map(|item| Arc::clone(&item.name))
            .collect();
        if updated.is_empty() {
            return Vec::new();
        }
        let ParsedNack {
            rejected_names,
            rest_applied,
        } = rejection::read(text, &updated);

        let text: Arc<str> = Arc::from(text);
        let mut unapplied_updates = Vec::new();
        for item in items {
            let is_named = rejected_names.contains(&item.name);
            let was_applied = rest_applied && !is_named;
            if was_applied || !self.subscription.wants(&item.name) {
                continue;
            }

            if self.is_in_flight(&item.name) {
                // A newer response with this resource is in flight; its ACK or NACK decides.
            } else if self.retained.contains_key(&item.name) {
                // The snapshot no longer has what was rejected.
                self.dirty.insert(Arc::clone(&item.name));
            } else if is_named && let Some(resource) = &item.after {
                let rejected = RejectedVersion::new(resource, &text, item.rejections, now);
                self.rejected.insert(Arc::clone(&item.name), rejected);
            } else {
                self.dirty.insert(Arc::clone(&item.name));
                if item.after.is_some() {
                    unapplied_updates.push(Arc::clone(&item.name));
                }
            }
            self.revert(item);
        }

        if rejected_names.is_empty() {
            self.suspect_in_halves(&unapplied_updates, now);
        }
        rejected_names
    }

    /// Adds `names` as two groups of suspects, which are resent one after the other.
    fn suspect_in_halves(&mut self, names: &[Arc<str>], now: Instant) {
        let half_length = names.len().div_ceil(2).max(1);
        for half in names.chunks(half_length) {
            self.suspects.push_back(Suspects {
                names: half.iter().cloned().collect(),
                since: now,
            });
        }
    }

    /// Takes back what a rejected response changed, unless a later one already changed it again.
    fn revert(&mut self, item: SentChange) {
        let later = self
            .in_flight
            .iter_mut()
            .flat_map(|flight| &mut flight.items)
            .find(|later| later.name == item.name);
        if let Some(later) = later {
            later.before = item.before;
            return;
        }
        match item.before {
            Some(before) => self.known.insert(before),
            None => self.known.remove(&item.name),
        }
    }
}
