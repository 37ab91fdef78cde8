//! What one proxy has in its filter slots, and the ECDS messages that change it.

use std::collections::{BTreeMap, BTreeSet, HashMap, VecDeque};
use std::sync::Arc;
use std::time::Instant;

use envoy_types::pb::envoy::service::discovery::v3 as discovery;
use gateway_xds::filter_slots::{Renewals, SLOT_TYPE_URL, SlotPlan, refusing_filter, slot_resource};
use gateway_xds::message::encode::put_field;
use gateway_xds::table::{Resource, ResourcesOfType};

use super::pin::{KeyFreshness, SlotPin};
use super::version;
use crate::cache::ServedSnapshot;
use crate::protocol::hold::Hold;
use crate::protocol::proxy::known::KnownResource;

/// The slots of one proxy.
#[derive(Debug, Default)]
pub(in crate::protocol) struct ProxySlots {
    /// Those that it subscribes to.
    pub(super) slots: BTreeMap<Arc<str>, Slot>,
    /// By route configuration.
    pub(super) routes: BTreeMap<Arc<str>, RouteSlots>,
    /// The snapshot's route configurations when the slots were last filled.
    pub(super) followed: ResourcesOfType,
    /// Those of them whose slots may still change. The others only need a look when they or their subscriptions change.
    pub(super) unsettled: BTreeSet<Arc<str>>,
    responses: VecDeque<discovery::DeltaDiscoveryResponse>,
    last_nonce: u64,
    /// The slots in each response that has no reply yet, by its nonce.
    unanswered: BTreeMap<u64, Vec<Arc<str>>>,
    /// The route configurations that can't be sent yet.
    pub(super) holds: BTreeMap<Arc<str>, Hold>,
    /// When a slot can next be reused or freed.
    pub(super) deadline: Option<Instant>,
    /// The route configurations whose filters don't fit beside the pinned ones.
    pub(super) full: Vec<Arc<str>>,
    /// Names of route configurations that the proxy has reported or is to get. The renewals follow from them.
    pub(super) route_names: BTreeSet<Arc<str>>,
    pub(super) renewals: Renewals,
    pub(super) unlogged_renewals: Vec<Arc<str>>,
    /// What the proxy would get without its renewals.
    pub(super) unrenewed: Option<Arc<ServedSnapshot>>,
}

#[derive(Debug, Default)]
pub(super) struct Slot {
    /// Its filter once everything in flight is acknowledged.
    pub(super) filter: Option<KnownResource>,
    /// Whether it has neither a filter nor the refusing one.
    pub(super) needs_response: bool,
    /// Whether it [may have stored a filter](super::rejection) whose rejection was lost, or is still on its way.
    pub(super) may_store_rejected: bool,
    /// The nonce of the response that the proxy has yet to reply to.
    pub(super) in_flight: Option<u64>,
    /// Since when no route has named its filter.
    pub(super) unused_since: Option<Instant>,
    pub(super) pin: SlotPin,
    /// The pin that applies if the proxy rejects what is in flight.
    pin_before: SlotPin,
    pub(super) keys: KeyFreshness,
}

impl Slot {
    /// The slot `name`, which the proxy has from an earlier stream in this `version`.
    fn reported(name: &Arc<str>, version: &str) -> Self {
        let (version, pin) = version::parse_slot(version);
        let filter = version.map(|version| {
            let SlotPin::Downloads(clusters) = &pin else {
                return KnownResource::Reported(version);
            };
            // Only the clusters of a filter matter, and this version names them. So a list of them stands in for it.
            let mut body = Vec::new();
            for cluster in clusters {
                put_field(&mut body, 1, cluster.as_bytes());
            }
            KnownResource::Sent(Arc::new(Resource {
                name: Arc::clone(name),
                version,
                body: body.into(),
            }))
        });
        Self {
            filter,
            pin,
            keys: KeyFreshness::Unchecked,
            ..Self::default()
        }
    }

    /// Whether the proxy may be sent `filter` for this slot. Envoy ignores a config that a slot already has.
    fn accepts(&self, filter: Option<&Arc<Resource>>) -> bool {
        match (&self.filter, filter) {
            (Some(current), Some(filter)) if current.version() == filter.version => true,
            _ => !self.is_pinned(),
        }
    }
}

/// The slots of one route configuration.
#[derive(Debug, Default)]
pub(super) struct RouteSlots {
    /// The snapshot's version, and the slot for each of its filters.
    pub(super) wanted: Option<(u64, Vec<usize>)>,
    /// The versions that the proxy may serve, oldest first, and the slots that each names.
    pub(super) sent: Vec<(u64, BTreeSet<usize>)>,
    /// By version: those that the proxy may serve, and the snapshot's.
    pub(super) bindings: BTreeMap<u64, Binding>,
}

/// How a version of a route configuration comes to name its slots.
#[derive(Debug)]
pub(super) enum Binding {
    /// By its plan, and the slot for each filter.
    Slots(Arc<SlotPlan>, Vec<usize>),
    /// It is an interim version, which names them already.
    Done,
}

impl RouteSlots {
    pub(super) fn names(&self, slot: usize) -> bool {
        self.sent.iter().any(|(_, slots)| slots.contains(&slot))
    }
}

impl ProxySlots {
    pub(in crate::protocol) fn filters(&self) -> impl Iterator<Item = &KnownResource> {
        self.slots.values().filter_map(|slot| slot.filter.as_ref())
    }

    pub(in crate::protocol) const fn holds(&self) -> &BTreeMap<Arc<str>, Hold> {
        &self.holds
    }

    pub(in crate::protocol) const fn deadline(&self) -> Option<Instant> {
        self.deadline
    }

    pub(in crate::protocol) fn next_response(&mut self) -> Option<discovery::DeltaDiscoveryResponse> {
        self.responses.pop_front()
    }

    pub(in crate::protocol) fn awaits_reply(&self) -> bool {
        let names = self.unanswered.values().flatten();
        let mut slots = names.filter_map(|name| self.slots.get(name));
        slots.any(|slot| slot.in_flight.is_some())
    }

    /// Reads which slots are in use from the `versions` of the route configurations that the proxy reconnects with.
    pub(in crate::protocol) fn note_reported_routes(&mut self, versions: &HashMap<String, String>) {
        for (name, reported) in versions {
            self.routes
                .entry(name.as_str().into())
                .or_default()
                .sent
                .extend(version::parse(reported));
        }
    }

    /// `is_resumed` says whether the proxy had an earlier stream.
    pub(super) fn change_subscription(&mut self, request: &discovery::DeltaDiscoveryRequest, is_resumed: bool) {
        // A response that is on its way also reaches a later subscription to its slot.
        let has_unknown_replies = (is_resumed && self.slots.is_empty()) || !self.unanswered.is_empty();
        let mut names = request
            .resource_names_subscribe
            .iter()
            .chain(&request.resource_names_unsubscribe);
        if names.any(|name| self.slots.contains_key(name.as_str())) {
            // The slot may be one of settled routes.
            self.followed = ResourcesOfType::default();
        }
        for name in &request.resource_names_subscribe {
            let reported = request.initial_resource_versions.get(name);
            let name: Arc<str> = name.as_str().into();
            let mut slot = match reported {
                Some(version) => Slot::reported(&name, version),
                None => Slot {
                    needs_response: true,
                    ..Slot::default()
                },
            };
            slot.may_store_rejected = has_unknown_replies && slot.filter.is_none() && !slot.is_pinned();
            self.slots.insert(name, slot);
        }
        for name in &request.resource_names_unsubscribe {
            self.slots.remove(name.as_str());
        }
    }

    /// Handles the reply to the response `nonce`. If its filter `is_rejected`, resets the slot and returns the filter.
    pub(super) fn on_reply(&mut self, nonce: u64, is_rejected: bool) -> Option<KnownResource> {
        let mut rejected = None;
        for name in self.unanswered.remove(&nonce)? {
            let Some(slot) = self.slots.get_mut(&name).filter(|slot| slot.in_flight == Some(nonce)) else {
                continue;
            };
            slot.in_flight = None;
            if is_rejected && slot.filter.is_some() {
                slot.pin = std::mem::take(&mut slot.pin_before);
                rejected = slot.filter.take();
                self.send(&[&name], None, &SlotPin::None);
            }
        }
        rejected
    }

    /// Queues one response that puts `filter` into the slots `names`, or frees them. It skips those that are pinned to
    /// another filter.
    pub(super) fn send(&mut self, names: &[&Arc<str>], filter: Option<&Arc<Resource>>, pin: &SlotPin) {
        self.last_nonce += 1;
        let (version, config) = match filter {
            Some(filter) => (version::of_slot(filter, pin), filter.body.clone()),
            None => (version::FREE.to_owned(), refusing_filter()),
        };
        let mut resources = Vec::new();
        for name in names {
            let Some(slot) = self.slots.get_mut(*name).filter(|slot| slot.accepts(filter)) else {
                continue;
            };
            *slot = Slot {
                filter: filter.cloned().map(KnownResource::Sent),
                in_flight: Some(self.last_nonce),
                pin: pin.clone(),
                pin_before: slot.pin.clone(),
                ..Slot::default()
            };
            let sent = self.unanswered.entry(self.last_nonce).or_default();
            sent.push(Arc::clone(name));
            resources.push(discovery::Resource {
                name: name.to_string(),
                version: version.clone(),
                resource: Some(slot_resource(name, &config)),
                ..discovery::Resource::default()
            });
        }
        if resources.is_empty() {
            return;
        }
        self.responses.push_back(discovery::DeltaDiscoveryResponse {
            resources,
            type_url: SLOT_TYPE_URL.to_owned(),
            nonce: self.last_nonce.to_string(),
            ..discovery::DeltaDiscoveryResponse::default()
        });
    }

    pub(super) fn wake_at(&mut self, at: Instant) {
        self.deadline = Some(self.deadline.map_or(at, |earlier| earlier.min(at)));
    }
}
