//! One type on one stream: what the proxy subscribed to, has and rejected, and what is in flight.
//!
//! The central value is `known`: the resources the proxy has once everything in flight is ACKed. It is compared with the
//! snapshot only where something changed (`dirty`), so a publication's cost is proportional to its changes.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::{Duration, Instant};

use gateway_xds::table::{Resource, ResourcesOfType, XdsResourceChange};

use super::known::{KnownResource, KnownResources};
use crate::protocol::hold::Hold;
use crate::protocol::rejection::unrecorded::UnrecordedChanges;
use crate::protocol::rejection::{self, ParsedNack, RestOfResponse};
use crate::protocol::response::Push;
use crate::protocol::subscription::Subscription;

/// The two variants of the xDS protocol.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum XdsVariant {
    /// Incremental: responses carry what changed.
    Delta,
    /// State of the world: responses for listeners and clusters carry all of them.
    Sotw,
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
    pub(crate) fn new(resource: &Resource, text: &Arc<str>, times_before: u32, now: Instant) -> Self {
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
    pub(crate) fn blocks(&self, version: u64) -> bool {
        self.version == version && self.retry != ResendPolicy::Due
    }
}

/// A response in flight.
#[derive(Clone, Debug)]
pub(crate) struct InFlightResponse {
    pub(crate) nonce: String,
    pub(crate) version: String,
    pub(crate) sent_at: Instant,
    pub(crate) items: Vec<SentChange>,
    /// The response itself, if a part of it may have to be [repeated](UnrecordedChanges).
    pub(crate) as_sent: Option<Push>,
}

/// When resources were sent, by their names.
pub(crate) type SentTimes<'s> = BTreeMap<&'s str, Instant>;

/// What a response changes for one resource.
#[derive(Clone, Debug)]
pub(crate) struct SentChange {
    pub(crate) name: Arc<str>,
    pub(crate) before: Option<KnownResource>,
    pub(crate) after: Option<Arc<Resource>>,
    /// How often the proxy has already rejected this version.
    pub(crate) rejections: u32,
}

impl SentChange {
    /// Whether it sends a resource that the proxy has neither had nor rejected.
    pub(crate) const fn is_first_try(&self) -> bool {
        self.before.is_none() && self.after.is_some() && self.rejections == 0
    }

    /// Whether it leaves the proxy with the version that it had, or without the resource as before.
    pub(crate) fn is_repetition(&self) -> bool {
        self.before.as_ref().map(KnownResource::version) == self.after.as_ref().map(|after| after.version)
    }
}

/// Resources from a response whose NACK named none of them. They are resent separately, in halves, until the rejected
/// one is found.
#[derive(Clone, Debug)]
pub(crate) struct Suspects {
    pub(crate) names: BTreeSet<Arc<str>>,
    pub(crate) since: Instant,
}

/// One type on one stream.
#[derive(Debug, Default)]
pub(crate) struct TypeState {
    pub(crate) subscription: Subscription,
    /// The resources the proxy has once everything in flight is ACKed.
    pub(crate) known: KnownResources,
    /// Names where `known` may differ from what is wanted.
    pub(crate) dirty: BTreeSet<Arc<str>>,
    /// Names that need a response even if the resource is unchanged or doesn't exist.
    pub(crate) requested: BTreeSet<Arc<str>>,
    /// A response is owed even if it is empty (first wildcard request).
    pub(crate) owes_response: bool,
    pub(crate) in_flight: VecDeque<InFlightResponse>,
    pub(crate) rejected: BTreeMap<Arc<str>, RejectedVersion>,
    pub(crate) suspects: VecDeque<Suspects>,
    pub(crate) unrecorded: UnrecordedChanges,
    /// Names where `known` may be wrong, because a truncated NACK didn't say whether their update was applied.
    pub(crate) uncertain: BTreeSet<Arc<str>>,
    pub(crate) held: BTreeMap<Arc<str>, Hold>,
    /// The part of `known` that the snapshot no longer has. It doesn't make the proxy count as behind.
    pub(crate) retained: BTreeMap<Arc<str>, RetentionPhase>,
    /// The retained clusters that the snapshot has again.
    pub(crate) revived: BTreeSet<Arc<str>>,
    /// The version a SotW wildcard client reconnected with, until it has been compared with a snapshot.
    pub(crate) resumes: Option<String>,
    /// Whether that version was another one, and the client has accepted nothing since. It may have any resources.
    pub(crate) has_unknown_resources: bool,
    pub(crate) last_nonce: String,
    /// Whether the proxy has rejected a response, and may have stored it all the same.
    pub(crate) has_stored_rejected: bool,
    /// The secrets that the proxy reported when it reconnected, and hasn't been sent since. It may have stored a later
    /// version that it rejected.
    pub(crate) unconfirmed: BTreeSet<Arc<str>>,
    /// The rejected versions of the secrets that the proxy no longer subscribes to, by name.
    pub(crate) dropped_rejections: BTreeMap<Arc<str>, u64>,
}

/// Why the proxy keeps a resource that the snapshot no longer has.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum RetentionPhase {
    /// The proxy may still give it new requests.
    InUse,
    /// Its replacement has served since then. Earlier requests and draining connections may use it.
    Draining(Instant),
    /// Its removal is about to be sent.
    Expired,
}

impl TypeState {
    /// When each hold ends, and each retry is due.
    pub(crate) fn deadlines(&self) -> impl Iterator<Item = Instant> {
        let holds = self.held.values().filter_map(|hold| hold.until);
        let retries = self.rejected.values().filter_map(RejectedVersion::retry_at);
        holds.chain(retries)
    }

    /// Whether the proxy may still have to be sent something.
    pub(crate) fn has_unsent_changes(&self) -> bool {
        !self.dirty.is_empty()
            || !self.requested.is_empty()
            || self.owes_response
            || self.resumes.is_some()
            || !self.held.is_empty()
    }

    /// Whether something that was sent is still in flight, was rejected, or is suspected of a rejection.
    pub(crate) fn has_unaccepted_changes(&self) -> bool {
        let has_suspects = self.suspects.iter().any(|group| !group.names.is_empty());
        has_suspects || !self.in_flight.is_empty() || !self.rejected.is_empty()
    }

    /// The changes of all responses in flight, oldest first.
    pub(crate) fn changes_in_flight(&self) -> impl Iterator<Item = &SentChange> {
        self.in_flight.iter().flat_map(|flight| &flight.items)
    }

    /// The resources that responses in flight change, each with the time at which the last of these was sent.
    pub(crate) fn sent_times(&self) -> SentTimes<'_> {
        let mut times = SentTimes::new();
        for flight in &self.in_flight {
            times.extend(flight.items.iter().map(|item| (&*item.name, flight.sent_at)));
        }
        times
    }

    /// Whether a response in flight changes the resource `name`.
    pub(crate) fn is_in_flight(&self, name: &str) -> bool {
        self.changes_in_flight().any(|item| &*item.name == name)
    }

    /// Whether the proxy has requested a resource that it has neither accepted nor rejected in any version.
    pub(crate) fn lacks_a_resource(&self) -> bool {
        let is_unsent = self.dirty.iter().any(|name| !self.known.has(name));
        is_unsent || self.changes_in_flight().any(|change| change.before.is_none())
    }

    /// Sends the resource `name`, or its removal, even if it is unchanged.
    pub(crate) fn resend(&mut self, name: Arc<str>) {
        self.requested.insert(Arc::clone(&name));
        self.dirty.insert(name);
    }

    /// Removes the response `nonce` from those in flight, and returns it.
    pub(crate) fn take_answered(&mut self, nonce: &str, variant: XdsVariant) -> Option<InFlightResponse> {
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
    pub(crate) fn mark_dirty<'a>(&mut self, changes: impl Iterator<Item = XdsResourceChange<'a>>) {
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
    pub(crate) fn compare_all(&mut self, table: &ResourcesOfType) {
        if let Some(resumed_version) = self.resumes.take() {
            if resumed_version == table.version_info() {
                self.known = table.clone().into();
                self.owes_response = false;
                self.dirty.clear();
                return;
            }
            self.has_unknown_resources = true;
        }

        self.known.recognise(table);
        let known = std::mem::take(&mut self.known);
        self.mark_dirty(known.all().changes(table));
        self.known = known;
        // Requested names that don't exist still need a response.
        self.dirty.extend(self.requested.iter().cloned());
    }

    /// Marks rejected resources whose retry is due as dirty.
    pub(crate) fn retry_due(&mut self, now: Instant) {
        for (name, rejected) in &mut self.rejected {
            if rejected.retry_at().is_some_and(|at| at <= now) {
                rejected.retry = ResendPolicy::Due;
                self.dirty.insert(Arc::clone(name));
            }
        }
    }

    /// Makes the retry of each rejected resource that `is_concerned` due.
    pub(crate) fn retry_rejected(&mut self, is_concerned: impl Fn(&str) -> bool) {
        for (name, rejected) in &mut self.rejected {
            if is_concerned(name) {
                rejected.retry = ResendPolicy::Due;
                self.dirty.insert(Arc::clone(name));
            }
        }
    }

    /// Forgets the resources that only an ended wildcard subscription covered.
    pub(crate) fn forget_unsubscribed(&mut self) {
        let mut names: BTreeSet<_> = self.known.all().iter().map(|known| Arc::clone(&known.name)).collect();
        names.extend(self.dirty.iter().cloned());
        names.retain(|name| !self.subscription.wants(name));
        self.forget(&names);
    }

    /// The client no longer wants these `names`, and may throw them away without being told.
    pub(crate) fn forget(&mut self, names: &BTreeSet<Arc<str>>) {
        for name in names {
            self.known.remove(name);
            self.dirty.remove(name);
            self.requested.remove(name);
            self.rejected.remove(name);
            self.held.remove(name);
            self.retained.remove(name);
            self.unconfirmed.remove(name);
            for group in &mut self.suspects {
                group.names.remove(name);
            }
        }
        // If it subscribes again and rejects a response that is in flight, it has no older version.
        for flight in &mut self.in_flight {
            for item in flight.items.iter_mut().filter(|item| names.contains(&item.name)) {
                item.before = None;
            }
        }
    }

    /// Handles an ACK of `flight`.
    pub(crate) fn accept(&mut self, flight: &InFlightResponse) {
        self.has_unknown_resources = false;
        for item in &flight.items {
            self.uncertain.remove(&item.name);
        }
        if let Some(sent) = &flight.as_sent {
            self.unrecorded.on_ack(sent);
        }
    }

    /// Handles a NACK of `flight`: the client keeps what it had. Returns the resources that the NACK names as the
    /// cause.
    pub(crate) fn reject(
        &mut self,
        flight: InFlightResponse,
        text: &str,
        variant: XdsVariant,
        now: Instant,
    ) -> Vec<Arc<str>> {
        let InFlightResponse {
            nonce: _,
            version: _,
            sent_at: _,
            items,
            as_sent,
        } = flight;
        let updated: Vec<_> = items
            .iter()
            .filter(|item| item.after.is_some())
            .map(|item| Arc::clone(&item.name))
            .collect();
        if updated.is_empty() {
            return Vec::new();
        }
        let nack = rejection::read(text, &updated);
        if let Some(sent) = &as_sent {
            self.unrecorded.on_nack(sent, &nack);
        }
        let ParsedNack { rejected_names, rest } = nack;

        let text: Arc<str> = Arc::from(text);
        let mut unapplied_updates = Vec::new();
        for item in items {
            let is_named = rejected_names.contains(&item.name);
            let was_applied = match rest {
                RestOfResponse::Applied => !is_named,
                RestOfResponse::PartlyApplied => item.after.is_none(),
                RestOfResponse::Unapplied => false,
            };
            if was_applied {
                self.uncertain.remove(&item.name);
                continue;
            }
            if !self.subscription.wants(&item.name) {
                continue;
            }
            if rest == RestOfResponse::PartlyApplied && !is_named {
                self.uncertain.insert(Arc::clone(&item.name));
                // Routes may use it, so its retention goes on. In SotW, an invalid one would be in every response.
                if variant == XdsVariant::Delta && self.retained.contains_key(&item.name) {
                    self.resend(item.name);
                    continue;
                }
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
            Some(before) => self.known.insert(item.name, before),
            None => self.known.remove(&item.name),
        }
    }
}
