//! Decides what goes into each slot next, and when the routes that name it can follow.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;
use std::time::Instant;

use envoy_types::pb::envoy::service::discovery::v3::{DeltaDiscoveryRequest, DeltaDiscoveryResponse};
use gateway_xds::filter_slots::{SlotContent, SlotFilter, SlotPlan, StateLoss};
use gateway_xds::table::{Resource, ResourceType};

use super::pin::{KeyFreshness, SlotPin};
use super::state::RouteSlots;
use super::version;
use crate::cache::Snapshot;
use crate::protocol::hold::{Hold, HoldReason};
use crate::protocol::stream::{ProxyReply, RejectedVersion, XdsStream};

/// Envoy acknowledges routes that wait for a secret, and serves the old ones meanwhile. It requests that secret right
/// afterwards, and no slot is reused for this long, or while a secret is on its way.
const REUSE_PAUSE: Duration = Duration::from_millis(500);

impl XdsStream {
    /// Handles one ECDS request. A rejected filter counts as a rejection of the routes that need it.
    pub(crate) fn on_slot_request(&mut self, request: &DeltaDiscoveryRequest, now: Instant) -> Option<ProxyReply> {
        self.slots.change_subscription(request);
        let nonce = request.response_nonce.parse().ok()?;
        let filter = self.slots.on_reply(nonce, request.error_detail.is_some())?;
        let text = format!("filter {}: {}", filter.name, request.error_detail.as_ref()?.message);

        let table = &self.snapshot.as_ref()?.table;
        let state = self.types.get_mut(&ResourceType::Route)?;
        let mut guilty = Vec::new();
        for routes in table.of(ResourceType::Route).iter() {
            let mut needed = table
                .slot_plan(&routes.name)
                .into_iter()
                .flat_map(|plan| plan.filters());
            if state.subscription.wants(&routes.name) && needed.any(|needed| needed.version == filter.version) {
                let rejected = RejectedVersion::new(routes, &text.as_str().into(), 0, now);
                state.rejected.insert(Arc::clone(&routes.name), rejected);
                guilty.push(Arc::clone(&routes.name));
            }
        }
        let version = self.published.as_ref()?.table.of(ResourceType::Route).version_info();
        (!guilty.is_empty()).then_some(ProxyReply::Rejected {
            kind: ResourceType::Route,
            version,
            text,
            guilty,
        })
    }

    /// The next ECDS response. Call it when [`Self::poll`] has nothing.
    pub(crate) fn next_slot_response(&mut self) -> Option<DeltaDiscoveryResponse> {
        self.slots.responses.pop_front()
    }

    /// Advances the slots of the snapshot's route configurations. Those of a draining listener stay as they are.
    pub(in crate::protocol) fn fill_slots(&mut self, now: Instant) {
        self.slots.deadline = None;
        self.slots.holds.clear();
        let Some(snapshot) = self.snapshot.clone() else { return };
        let Some(state) = self.types.get(&ResourceType::Route) else {
            return;
        };
        self.slots.routes.retain(|name, _| state.subscription.wants(name));
        let all_routes = snapshot.table.of(ResourceType::Route).iter();
        let subscribed: Vec<_> = all_routes
            .filter(|routes| state.subscription.wants(&routes.name))
            .collect();

        for routes in subscribed {
            let Some(plan) = snapshot.table.slot_plan(&routes.name) else {
                continue;
            };
            let mut used = self.slots.routes.remove(&routes.name).unwrap_or_default();
            self.forget_replaced_versions(&routes.name, &mut used);
            self.choose_slots(routes, plan, &mut used, now);
            if let Some(hold) = self.send_filters(&snapshot, plan, &used, now) {
                self.slots.holds.insert(Arc::clone(&routes.name), hold);
            }
            self.free_slots(plan, &used, now);
            self.slots.routes.insert(Arc::clone(&routes.name), used);
        }
    }

    /// Makes the route configurations of a response name their slots. Returns what follows their versions.
    pub(in crate::protocol) fn bind_routes(&mut self, resources: &mut [Arc<Resource>]) -> BTreeMap<Arc<str>, String> {
        let mut suffixes = BTreeMap::new();
        for routes in resources {
            // Routes with filters are held until they have an assignment.
            if let Some(snapshot) = &self.snapshot
                && let Some(plan) = snapshot.table.slot_plan(&routes.name)
                && let Some(RouteSlots {
                    wanted: Some((_, assignment)),
                    sent,
                }) = self.slots.routes.get_mut(&routes.name)
                && !assignment.is_empty()
            {
                let slots: BTreeSet<usize> = assignment.iter().copied().collect();
                suffixes.insert(Arc::clone(&routes.name), version::suffix(&slots));
                sent.push((routes.version, slots));
                let body = snapshot.bound_routes(routes, plan, assignment);
                *routes = Arc::new(Resource {
                    body,
                    ..Resource::clone(routes)
                });
            }
        }
        suffixes
    }

    /// Keeps only the version that the proxy serves, once that is certain.
    fn forget_replaced_versions(&self, name: &str, used: &mut RouteSlots) {
        if let Some(state) = self.types.get(&ResourceType::Route)
            && !state.is_in_flight(name)
        {
            let accepted = state.known.get(name).map(|known| known.version);
            let serving = std::mem::take(&mut used.sent)
                .into_iter()
                .rfind(|(version, _)| Some(*version) == accepted);
            used.sent.extend(serving);
        }
    }

    /// Assigns slots to the filters of `routes`, unless they have some, or too few can be reused yet.
    fn choose_slots(&mut self, routes: &Resource, plan: &SlotPlan, used: &mut RouteSlots, now: Instant) {
        let is_rejected = self
            .rejected(ResourceType::Route)
            .any(|(name, rejected)| *name == routes.name && rejected.blocks(routes.version));
        used.wanted
            .take_if(|(version, _)| is_rejected || *version != routes.version);
        let Some(contents) = self.slot_contents(plan, used, now) else {
            return;
        };
        if used.wanted.is_some() || is_rejected {
            return;
        }

        let in_use = contents
            .iter()
            .filter(|content| matches!(content, SlotContent::InUse(_)))
            .count();
        let in_last_version = used.sent.last().map_or(0, |(_, slots)| slots.len());
        let state_loss = if in_use > in_last_version {
            StateLoss::Avoid
        } else {
            StateLoss::Accept
        };
        let Some(assignment) = plan.assign(&contents, state_loss) else {
            let has_pinned = contents.iter().any(|content| matches!(content, SlotContent::Pinned(_)));
            if has_pinned && state_loss == StateLoss::Accept {
                self.slots.full.push(Arc::clone(&routes.name));
            }
            return;
        };

        // The proxy may have this version with other slots, if a filter is in two.
        if let Some((version, slots)) = used.sent.last()
            && *version == routes.version
            && !assignment.iter().all(|slot| slots.contains(slot))
            && let Some(state) = self.types.get_mut(&ResourceType::Route)
        {
            state.resend(Arc::clone(&routes.name));
        }
        used.wanted = Some((routes.version, assignment));
    }

    /// Notes which slots have become unused, and returns what each has. `None` until the proxy subscribes to all.
    fn slot_contents(&mut self, plan: &SlotPlan, used: &RouteSlots, now: Instant) -> Option<Vec<SlotContent>> {
        let secrets = self.types.get(&ResourceType::Secret);
        let awaits_secret = secrets.is_some_and(|secrets| !secrets.dirty.is_empty() || !secrets.in_flight.is_empty());
        let table = &self.snapshot.as_ref()?.table;
        let mut contents = Vec::with_capacity(plan.slots().len());
        for (index, name) in plan.slots().iter().enumerate() {
            let slot = self.slots.slots.get_mut(name)?;
            let version = slot.filter.as_ref().map(|filter| filter.version);
            if used.names(index) {
                slot.unused_since = None;
                slot.keys = KeyFreshness::Current;
                contents.push(SlotContent::InUse(version));
            } else if slot.is_pinned() {
                let next_change = slot.follow_retirement(table, plan, self.retention.drain_time, now);
                contents.push(slot.retired_content());
                if let Some(at) = next_change {
                    self.slots.wake_at(at);
                }
            } else if let Some(version) = version {
                let reusable_at = *slot.unused_since.get_or_insert(now) + REUSE_PAUSE;
                if now < reusable_at {
                    self.slots.wake_at(reusable_at);
                }
                let is_reusable = now >= reusable_at && !awaits_secret;
                contents.push(if is_reusable {
                    SlotContent::Unused(version)
                } else {
                    SlotContent::InUse(Some(version))
                });
            } else {
                contents.push(SlotContent::Free);
            }
        }
        Some(contents)
    }

    /// Sends the filters that their slots lack. Returns the hold on the routes, until all are acknowledged.
    fn send_filters(&mut self, snapshot: &Snapshot, plan: &SlotPlan, used: &RouteSlots, now: Instant) -> Option<Hold> {
        let wait_for =
            |filter: &SlotFilter| Hold::on_update(HoldReason::FilterNotAcknowledged(Arc::clone(&filter.name)), None);
        let Some((_, assignment)) = &used.wanted else {
            return plan.filters().first().map(wait_for);
        };

        let mut gate = None;
        let mut hold = None;
        for (filter, index) in plan.filters().iter().zip(assignment) {
            let resource = || {
                Arc::new(Resource {
                    name: Arc::clone(&filter.name),
                    version: filter.version,
                    body: filter.config.clone(),
                })
            };
            let Some((name, slot)) = plan
                .slots()
                .get(*index)
                .and_then(|name| Some((name, self.slots.slots.get_mut(name)?)))
            else {
                return Some(wait_for(filter));
            };
            if let Some(current) = slot.filter.as_mut().filter(|current| current.version == filter.version) {
                if current.body.is_empty() {
                    *current = resource();
                }
                if slot.pin == SlotPin::Unknown {
                    // Only the version changes, so that it tells later streams whether the slot is pinned.
                    self.slots.send(&[name], Some(&resource()), &SlotPin::of(filter));
                } else if slot.in_flight.is_none() {
                    continue;
                }
            } else {
                let gate = gate.get_or_insert_with(|| self.gate(ResourceType::Route, snapshot, now));
                match gate.holds_filter(&filter.config) {
                    Some(for_cluster) => hold = Some(for_cluster.clone()),
                    // Each has a response of its own, so that a rejection is about one filter.
                    None => self.slots.send(&[name], Some(&resource()), &SlotPin::of(filter)),
                }
            }
            hold.get_or_insert_with(|| wait_for(filter));
        }
        hold
    }

    /// Gives the refusing filter to new slots, and to those whose filter has been unused for the drain time and isn't pinned.
    fn free_slots(&mut self, plan: &SlotPlan, used: &RouteSlots, now: Instant) {
        let mut names = Vec::new();
        for (index, name) in plan.slots().iter().enumerate() {
            let Some(slot) = self.slots.slots.get(name).filter(|slot| !slot.is_pinned()) else {
                continue;
            };
            let free_at = slot
                .unused_since
                .and_then(|since| since.checked_add(self.retention.drain_time.max(REUSE_PAUSE)));
            if slot.needs_response || free_at.is_some_and(|at| at <= now) {
                if used
                    .wanted
                    .as_ref()
                    .is_none_or(|(_, assignment)| !assignment.contains(&index))
                {
                    names.push(name);
                }
            } else if let Some(at) = free_at {
                self.slots.wake_at(at);
            }
        }
        if !names.is_empty() {
            self.slots.send(&names, None, &SlotPin::None);
        }
    }
}
