//! One stream's protocol as a state machine without IO. Delta and SotW share it. This file handles what comes in, and
//! [`crate::protocol::push`] decides what is sent next.
//!
//! Slots, metadata, preloading and retention each own their state. They read the state of the proxy, and return holds, a
//! deadline, and what the stream is to change.

use std::sync::Arc;
use std::time::{Duration, Instant};

use envoy_types::pb::envoy::service::discovery::v3::{DeltaDiscoveryRequest, DeltaDiscoveryResponse};
use gateway_xds::table::{Resource, ResourceType};
use gateway_xds::{PlainName, UsualName, with_usual_names};

use crate::cache::ServedSnapshot;
use crate::protocol::hold::{Hold, HoldReason};
use crate::protocol::interim::Interim;
use crate::protocol::listener_names::ListenerNames;
use crate::protocol::metadata::MetadataOrder;
use crate::protocol::preload::delivery::Preload;
use crate::protocol::proxy::ProxyState;
use crate::protocol::proxy::superseded::SupersededSnapshots;
use crate::protocol::proxy::type_state::TypeState;
pub use crate::protocol::proxy::type_state::{RejectedVersion, ResendPolicy, XdsVariant};
use crate::protocol::rejection::is_port_in_use;
use crate::protocol::retention::Retention;
use crate::protocol::retention::departed::DepartedResources;
use crate::protocol::retention::gauges::SharedGauges;
use crate::protocol::slots::state::ProxySlots;
use crate::protocol::startup::Startup;
use crate::protocol::subscription::SubscriptionChange;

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

/// The state machine of one stream.
#[derive(Debug)]
pub struct XdsStream {
    pub(crate) options: StreamOptions,
    /// The snapshot that the stream was given. The versions of types that it reports are those of this one.
    pub(crate) published: Option<Arc<ServedSnapshot>>,
    /// The proxy's drain time, unless a snapshot has one.
    pub(crate) default_drain_time: Duration,
    /// Whether the proxy gets listeners with filter slots, if its fleet has them.
    pub supports_slots: bool,
    /// Whether the proxy is an Envoy that can get the [preload listener](super::preload), and keeps the names of its
    /// listeners.
    pub(crate) supports_preload: bool,
    pub(super) proxy: ProxyState,
    pub(crate) superseded: SupersededSnapshots,
    /// Whether a resource that the proxy got on an earlier stream was replaced.
    pub(super) has_replaced_reported: bool,
    pub(super) responses: u64,
    /// The last of the `responses` that a slot may have made the proxy reject, because it had stored a rejected filter.
    last_before_slot_reset: u64,
    pub(super) startup: Startup,
    pub(super) metadata: MetadataOrder,
    pub(super) listener_names: ListenerNames,
    pub(super) slots: ProxySlots,
    pub(super) interim: Interim,
    pub(super) preload: Preload,
    pub(super) retention: Retention,
    pub(super) departed: DepartedResources,
    pub(super) gauges: SharedGauges,
}

impl XdsStream {
    /// A new stream, before any request.
    pub fn new(options: StreamOptions) -> Self {
        Self {
            options,
            published: None,
            default_drain_time: DEFAULT_DRAIN_TIME,
            supports_slots: false,
            supports_preload: false,
            proxy: ProxyState {
                hold_limit: options.hold_limit,
                ..ProxyState::default()
            },
            superseded: SupersededSnapshots::default(),
            has_replaced_reported: false,
            responses: 0,
            last_before_slot_reset: 0,
            startup: if options.ordered {
                Startup::Loading
            } else {
                Startup::Done
            },
            metadata: MetadataOrder::default(),
            listener_names: ListenerNames::default(),
            slots: ProxySlots::default(),
            interim: Interim::default(),
            preload: Preload::default(),
            retention: Retention::default(),
            departed: DepartedResources::default(),
            gauges: SharedGauges::default(),
        }
    }

    /// Applies the fleet's new snapshot. The cost is proportional to the changes in subscribed types.
    pub fn on_snapshot(&mut self, snapshot: Arc<ServedSnapshot>) {
        let drain_time = snapshot.metadata.drain_time.unwrap_or(self.default_drain_time);
        self.proxy.drain_time = self.proxy.drain_time.max(drain_time);
        self.metadata.note_readers(&self.proxy, &snapshot, drain_time);
        if let Some(replaced) = self.published.replace(snapshot) {
            self.superseded.add(&self.proxy, &replaced.table);
        }
        self.serve_published();
    }

    /// Whether the proxy had a configuration when it connected.
    pub(crate) const fn is_resumed(&self) -> bool {
        self.proxy.resumed_at.is_some()
    }

    /// Makes the published snapshot, in the form that this proxy needs now, what it is to have.
    pub(super) fn serve_published(&mut self) {
        let Some(published) = &self.published else { return };
        let mut snapshot = self.metadata.with_needed_metadata(published);
        if !self.supports_slots && snapshot.table.slot_inputs().is_some() {
            snapshot = snapshot.variant(Arc::new(snapshot.table.without_slots()));
        }
        if self.supports_preload {
            snapshot = self.listener_names.with_kept_names(&self.proxy, snapshot);
        }
        snapshot = self.slots.with_renewals(snapshot);
        self.departed.note_removals(&self.proxy, &snapshot);
        self.preload.forget_requests();

        for (kind, state) in &mut self.proxy.types {
            let newer = snapshot.table.of(*kind);
            state.subscription.rebase(newer);
            match &self.proxy.snapshot {
                Some(old) => state.mark_dirty(old.table.of(*kind).changes(newer)),
                None => state.compare_all(newer),
            }
        }
        self.proxy.snapshot = Some(snapshot);
    }

    /// Serves the snapshot again if the proxy's slots have a later renewal. Returns whether they do.
    pub(super) fn follow_renewals(&mut self) -> bool {
        if !self.slots.has_later_renewal() {
            return false;
        }
        self.serve_under_other_names();
        true
    }

    /// Serves the snapshot again, when more is known about the proxy's names.
    pub(super) fn serve_under_other_names(&mut self) {
        self.serve_published();
        if let Some(snapshot) = &self.proxy.snapshot {
            for (kind, state) in &mut self.proxy.types {
                state.known.recognise(snapshot.table.of(*kind));
            }
        }
    }

    /// The usual name in the published snapshot of the resource that the proxy has as `name`.
    pub(crate) fn usual_name(&self, kind: ResourceType, name: &str) -> Arc<str> {
        let in_table = self.listener_names.kept().name_in_table(kind, name);
        UsualName::of(in_table.as_deref().unwrap_or(name)).as_str().into()
    }

    /// `message`, which is about the proxy's resources, with their usual names in the published snapshot.
    pub(crate) fn with_usual_names(&self, message: &str) -> String {
        with_usual_names(&self.listener_names.kept().with_names_of_table(message)).into_owned()
    }

    /// When to call [`Self::poll`] again though nothing happened.
    pub fn next_deadline(&self) -> Option<Instant> {
        let deadlines = self.proxy.types.values().flat_map(TypeState::deadlines);
        let others = [
            self.startup.deadline(),
            self.metadata.deadline(),
            self.slots.deadline(),
            self.interim.deadline(),
            self.preload.deadline(),
            self.retention.deadline(),
            self.gauges.deadline(),
        ];
        deadlines.chain(others.into_iter().flatten()).min()
    }

    /// Whether a response of one of these `kinds` that was sent at or after `since` has no ACK or NACK yet.
    pub fn awaits_reply(&self, kinds: &[ResourceType], since: Instant) -> bool {
        let states = kinds.iter().filter_map(|kind| self.proxy.types.get(kind));
        states
            .filter_map(|state| state.in_flight.back())
            .any(|flight| flight.sent_at >= since)
            || (kinds.contains(&ResourceType::Route) && self.slots.awaits_reply())
    }

    /// Whether the proxy has yet to get the preload listener, or to reply to it.
    pub(crate) fn is_preloading(&self) -> bool {
        let mut holds = self.proxy.types.values().flat_map(|state| state.held.values());
        self.preload.awaits_reply() || holds.any(|hold| hold.because == HoldReason::NotPreloaded)
    }

    /// What is not sent yet, and why.
    pub fn held(&self) -> impl Iterator<Item = (ResourceType, &Arc<str>, &Hold)> {
        self.proxy
            .types
            .iter()
            .flat_map(|(kind, state)| state.held.iter().map(|(name, hold)| (*kind, name, hold)))
    }

    /// What the proxy rejected and still has in an older version, or not at all.
    pub fn rejected(&self, kind: ResourceType) -> impl Iterator<Item = (&Arc<str>, &RejectedVersion)> {
        self.proxy
            .types
            .get(&kind)
            .into_iter()
            .flat_map(|state| state.rejected.iter())
    }

    /// Whether a rejection of `kind` is still current: a resource is rejected, or bisection is still looking for one.
    pub fn is_rejecting(&self, kind: ResourceType) -> bool {
        self.proxy
            .types
            .get(&kind)
            .is_some_and(TypeState::has_unaccepted_changes)
    }

    /// How many resources of `kind` the proxy subscribes to; `None` if it never asked for the type.
    pub fn subscribed(&self, kind: ResourceType) -> Option<usize> {
        let state = self.proxy.types.get(&kind)?;
        if !state.subscription.is_wildcard() {
            return Some(state.subscription.name_count());
        }
        match &self.proxy.snapshot {
            Some(snapshot) => Some(snapshot.table.of(kind).len()),
            None => Some(0),
        }
    }

    /// The current version of `kind`, if the proxy is fully up to date with it: nothing is in flight, held or rejected.
    /// A proxy that reconnects up to date gets there without any ACK on this stream.
    pub fn settled(&self, kind: ResourceType) -> Option<String> {
        let state = self.proxy.types.get(&kind)?;
        if state.has_unsent_changes() || state.has_unaccepted_changes() {
            return None;
        }
        let published = self.published.as_ref()?;
        Some(published.table.of(kind).version_info())
    }

    /// The published snapshot, if the proxy has accepted all of it. A port that is in use is no mistake in a snapshot.
    pub(crate) fn accepted_snapshot(&self) -> Option<&ServedSnapshot> {
        let published = self.published.as_deref()?;
        for kind in ResourceType::ALL {
            let is_needed =
                matches!(kind, ResourceType::Listener | ResourceType::Route) && !published.table.of(kind).is_empty();
            let is_accepted = match self.proxy.types.get(&kind) {
                Some(state) if state.rejected.is_empty() => self.settled(kind).is_some(),
                Some(state) => state
                    .rejected
                    .iter()
                    .all(|(name, rejected)| is_port_in_use(&rejected.text, name)),
                None => !is_needed,
            };
            if !is_accepted {
                return None;
            }
        }
        self.is_quiet().then_some(published)
    }

    /// Whether nothing is in flight or waiting to be sent.
    pub fn is_quiet(&self) -> bool {
        self.proxy.is_quiet()
    }

    /// The resource of the published snapshot that this `version` stands for. The proxy may get it with more metadata,
    /// without slots, or under another name.
    pub(crate) fn published_resource(&self, kind: ResourceType, name: &str, version: u64) -> Option<&Arc<Resource>> {
        self.proxy
            .wanted(kind)?
            .get(name)
            .filter(|sent| sent.version == version)?;
        let in_table = self.listener_names.kept().name_in_table(kind, name);
        let name = in_table.as_deref().unwrap_or(name);
        let published = self.published.as_ref()?.table.of(kind);
        // A listener may have several route configurations with one plain name. A renewed one keeps its version.
        let namesakes = || published.with_usual_name(UsualName::of(PlainName::of(name).as_str()));
        published
            .get(name)
            .or_else(|| namesakes().find(|namesake| namesake.version == version))
            .or_else(|| namesakes().next())
    }

    /// The route configurations whose slots were renewed since the last call.
    pub(crate) fn take_renewed_routes(&mut self) -> Vec<Arc<str>> {
        self.slots.take_renewed_routes()
    }

    /// The next ECDS response. [`Self::poll`] queues them.
    pub(crate) fn next_slot_response(&mut self) -> Option<DeltaDiscoveryResponse> {
        self.slots.next_response()
    }

    /// Handles one ECDS request. A rejected filter counts as a rejection of the routes that need it.
    pub(crate) fn on_slot_request(&mut self, request: &DeltaDiscoveryRequest, now: Instant) -> Option<ProxyReply> {
        if request.error_detail.is_some() {
            self.last_before_slot_reset = self.responses;
        }
        let (text, users) = self.slots.on_request(&self.proxy, request)?;
        let kind = ResourceType::Route;
        let state = self.proxy.types.get_mut(&kind)?;
        let mut guilty = Vec::new();
        for routes in users {
            let rejected = RejectedVersion::new(&routes, &text.as_str().into(), 0, now);
            state.rejected.insert(Arc::clone(&routes.name), rejected);
            guilty.push(Arc::clone(&routes.name));
        }
        let version = self.published.as_ref()?.table.of(kind).version_info();
        (!guilty.is_empty()).then_some(ProxyReply::Rejected {
            kind,
            version,
            text,
            guilty,
        })
    }

    /// Notes the reply to the response `nonce`, and returns whether that is the last word on the preload listener. After
    /// such a NACK the listeners go out without preloading, and Envoy rejects the one at fault.
    pub(crate) fn on_preload_reply(&mut self, nonce: &str, is_rejected: bool) -> bool {
        if !self.preload.on_reply(nonce) {
            return false;
        }
        if is_rejected && self.reset_slots_for_retry(nonce) {
            self.preload.repeat();
            return false;
        }
        true
    }

    /// Resets the slots that may have made the proxy reject the listeners in the response `nonce`. Returns whether any
    /// slot was reset since that response, so that a retry may succeed.
    fn reset_slots_for_retry(&mut self, nonce: &str) -> bool {
        if self.slots.reset_all() {
            self.last_before_slot_reset = self.responses;
        }
        nonce
            .parse()
            .is_ok_and(|nonce: u64| nonce <= self.last_before_slot_reset)
    }

    /// The state of `kind`, and whether this is the first request for it on this stream.
    pub(super) fn type_state(&mut self, kind: ResourceType) -> (&mut TypeState, bool) {
        let first = !self.proxy.types.contains_key(&kind);
        if kind == ResourceType::Listener {
            self.startup = Startup::Done;
        }
        (self.proxy.types.entry(kind).or_default(), first)
    }

    /// Applies a subscription change: marks newly subscribed names dirty and forgets unsubscribed ones.
    pub(super) fn apply_subscription_change(&mut self, kind: ResourceType, change: SubscriptionChange) {
        let Some(state) = self.proxy.types.get_mut(&kind) else {
            return;
        };
        let table = self.proxy.snapshot.as_ref().map(|snapshot| snapshot.table.of(kind));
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
        if state.subscription.is_wildcard() {
            // The client can't know whether the wildcard still covers these names: resend the resources, or their removal.
            for name in removed {
                state.resend(name);
            }
        } else if !removed.is_empty() {
            let removed = removed.into_iter().collect();
            if kind == ResourceType::Secret {
                state.note_dropped_secrets(&removed);
                state.retry_rejected_secrets();
            }
            state.forget(&removed);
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
        let Some(state) = self.proxy.types.get_mut(&kind) else {
            return ProxyReply::Stale { kind };
        };
        let Some(mut flight) = state.take_answered(nonce, variant) else {
            return ProxyReply::Stale { kind };
        };

        match error {
            None => {
                state.accept(&flight);
                self.superseded.on_ack(nonce);
                self.proxy.retry_after_ack(kind, &flight.items);
                ProxyReply::Accepted {
                    kind,
                    version: flight.version,
                }
            }
            Some(text) => {
                self.superseded.on_nack(nonce);
                let version = flight.version.clone();
                if kind == ResourceType::Secret {
                    state.note_stored_secrets(&mut flight.items);
                }
                let sent: Vec<_> = flight.items.iter().filter_map(|item| item.after.clone()).collect();
                let guilty = state.reject(flight, text, variant, now);
                self.proxy.resend_unconfirmed_secrets(kind, &sent);
                if kind == ResourceType::Listener
                    && self.reset_slots_for_retry(nonce)
                    && let Some(listeners) = self.proxy.types.get_mut(&kind)
                {
                    listeners.retry_rejected(|name| guilty.iter().any(|rejected| **rejected == *name));
                }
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
