//! Decides what goes into each slot next, and when the routes that name it can follow.

use std::cell::OnceCell;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;
use std::time::Instant;

use envoy_types::pb::envoy::service::discovery::v3::DeltaDiscoveryRequest;
use gateway_xds::filter_slots::{SlotContent, SlotFilter, SlotPlan, StateLoss};
use gateway_xds::table::{Resource, ResourceType, XdsResourceChange};

use super::pin::{KeyFreshness, SlotPin};
use super::state::{Binding, ProxySlots, RouteSlots};
use super::version;
use crate::protocol::gate::PushGate;
use crate::protocol::hold::{Hold, HoldReason};
use crate::protocol::proxy::ProxyState;
use crate::protocol::proxy::known::KnownResource;
use crate::protocol::proxy::type_state::TypeState;

/// Envoy acknowledges routes that wait for a secret, and serves the old ones meanwhile. It requests that secret right
/// afterwards, and no slot is reused for this long, or while a secret is on its way.
const REUSE_PAUSE: Duration = Duration::from_millis(500);

impl ProxySlots {
    /// Handles one ECDS request. If it rejects a filter, returns the error and the route configurations that need the filter.
    pub(in crate::protocol) fn on_request(
        &mut self,
        proxy: &ProxyState,
        request: &DeltaDiscoveryRequest,
    ) -> Option<(String, Vec<Arc<Resource>>)> {
        self.change_subscription(request, proxy.resumed_at.is_some());
        let nonce = request.response_nonce.parse().ok()?;
        let KnownResource::Sent(filter) = self.on_reply(nonce, request.error_detail.is_some())? else {
            return None;
        };
        let text = format!("filter {}: {}", filter.name, request.error_detail.as_ref()?.message);

        let table = &proxy.snapshot.as_ref()?.table;
        let state = proxy.types.get(&ResourceType::Route)?;
        let mut users = Vec::new();
        for routes in table.of(ResourceType::Route).iter() {
            if let Some(plan) = table.slot_plan(&routes.name)
                && state.subscription.wants(&routes.name)
                && plan.filters().iter().any(|needed| needed.version == filter.version)
            {
                users.push(Arc::clone(routes));
            }
        }
        Some((text, users))
    }

    /// Advances the slots of the snapshot's route configurations. Those of a draining listener stay as they are. Returns
    /// the route configurations that have to be sent again, with other slots.
    pub(in crate::protocol) fn fill(&mut self, proxy: &ProxyState, now: Instant) -> Vec<Arc<str>> {
        self.deadline = None;
        self.holds.clear();
        let mut rebound = Vec::new();
        let (Some(snapshot), Some(state)) = (&proxy.snapshot, proxy.types.get(&ResourceType::Route)) else {
            return rebound;
        };
        self.routes.retain(|name, _| state.subscription.wants(name));

        let table = snapshot.table.of(ResourceType::Route);
        let followed = std::mem::replace(&mut self.followed, table.clone());
        let mut names = std::mem::take(&mut self.unsettled);
        for change in followed.changes(table) {
            if let XdsResourceChange::Updated(routes) = change {
                names.insert(Arc::clone(&routes.name));
            }
        }
        names.extend(state.dirty.iter().chain(state.rejected.keys()).cloned());
        names.extend(state.changes_in_flight().map(|change| Arc::clone(&change.name)));

        let in_flight = state.sent_times();
        let computed_gate = OnceCell::new();
        let gate = || computed_gate.get_or_init(|| proxy.gate(ResourceType::Route, snapshot, now));
        for name in names {
            if let Some(plan) = snapshot.table.slot_plan(&name)
                && let Some(routes) = table.get(&name)
                && state.subscription.wants(&name)
            {
                let mut used = self.routes.remove(&name).unwrap_or_default();
                let is_in_flight = in_flight.contains_key(&*name);
                if !is_in_flight {
                    forget_replaced_versions(state, &name, &mut used);
                }
                if self.choose_slots(proxy, routes, plan, &mut used, now) {
                    rebound.push(Arc::clone(&name));
                }
                if let Some((version, assignment)) = &used.wanted {
                    let binding = Binding::Slots(Arc::clone(plan), assignment.clone());
                    used.bindings.insert(*version, binding);
                }
                if let Some(hold) = self.send_filters(gate, plan, &used) {
                    self.holds.insert(Arc::clone(&name), hold);
                }
                self.free_slots(plan, &used, proxy.drain_time, now);

                let is_accepted = !is_in_flight && state.known.version(&name) == Some(routes.version);
                if !is_accepted || self.holds.contains_key(&name) || !self.are_settled(plan, &used) {
                    self.unsettled.insert(Arc::clone(&name));
                }
                self.routes.insert(name, used);
            }
        }
        rebound
    }

    /// Whether each slot of `plan` is free or has a filter that its routes need, with no reply or timer to come.
    fn are_settled(&self, plan: &SlotPlan, used: &RouteSlots) -> bool {
        let Some((_, assignment)) = &used.wanted else {
            return false;
        };
        plan.slots().iter().enumerate().all(|(index, name)| {
            let Some(slot) = self.slots.get(name) else {
                return false;
            };
            let has_its_content = if assignment.contains(&index) {
                used.names(index)
            } else {
                slot.filter.is_none() && !slot.is_pinned() && !used.names(index)
            };
            has_its_content && slot.in_flight.is_none() && !slot.needs_response && slot.unused_since.is_none()
        })
    }

    /// Makes the route configurations of a response name their slots. Returns what follows their versions.
    pub(in crate::protocol) fn bind_routes(
        &mut self,
        proxy: &ProxyState,
        resources: &mut [Arc<Resource>],
    ) -> BTreeMap<Arc<str>, String> {
        let mut suffixes = BTreeMap::new();
        for routes in resources {
            // Routes with filters are held until they have an assignment.
            if let Some(snapshot) = &proxy.snapshot
                && let Some(plan) = snapshot.table.slot_plan(&routes.name)
                && let Some(RouteSlots {
                    wanted: Some((wanted_version, assignment)),
                    sent,
                    bindings: _,
                }) = self.routes.get_mut(&routes.name)
                // Any other version is an interim one.
                && *wanted_version == routes.version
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

    /// Assigns slots to the filters of `routes`, unless they have some, or too few can be reused yet. Returns whether the
    /// proxy has this version with other slots, as it may if a filter is in two.
    fn choose_slots(
        &mut self,
        proxy: &ProxyState,
        routes: &Resource,
        plan: &SlotPlan,
        used: &mut RouteSlots,
        now: Instant,
    ) -> bool {
        let state = proxy.types.get(&ResourceType::Route);
        let rejected = state.and_then(|state| state.rejected.get(&routes.name));
        let is_rejected = rejected.is_some_and(|rejected| rejected.blocks(routes.version));
        used.wanted
            .take_if(|(version, _)| is_rejected || *version != routes.version);
        let Some(contents) = self.slot_contents(proxy, plan, used, now) else {
            return false;
        };
        if used.wanted.is_some() || is_rejected {
            return false;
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
                self.full.push(Arc::clone(&routes.name));
            }
            return false;
        };

        let has_other_slots = used.sent.last().is_some_and(|(version, slots)| {
            *version == routes.version && !assignment.iter().all(|slot| slots.contains(slot))
        });
        used.wanted = Some((routes.version, assignment));
        has_other_slots
    }

    /// Notes which slots have become unused, and returns what each has. `None` until the proxy subscribes to all.
    fn slot_contents(
        &mut self,
        proxy: &ProxyState,
        plan: &SlotPlan,
        used: &RouteSlots,
        now: Instant,
    ) -> Option<Vec<SlotContent>> {
        let secrets = proxy.types.get(&ResourceType::Secret);
        let awaits_secret = secrets.is_some_and(|secrets| !secrets.dirty.is_empty() || !secrets.in_flight.is_empty());
        let table = &proxy.snapshot.as_ref()?.table;
        let mut contents = Vec::with_capacity(plan.slots().len());
        for (index, name) in plan.slots().iter().enumerate() {
            let slot = self.slots.get_mut(name)?;
            let version = slot.filter.as_ref().map(KnownResource::version);
            if used.names(index) {
                slot.unused_since = None;
                slot.keys = KeyFreshness::Current;
                contents.push(SlotContent::InUse(version));
            } else if slot.is_pinned() {
                let next_change = slot.follow_retirement(table, plan, proxy.drain_time, now);
                contents.push(slot.retired_content());
                if let Some(at) = next_change {
                    self.wake_at(at);
                }
            } else if let Some(version) = version {
                let reusable_at = *slot.unused_since.get_or_insert(now) + REUSE_PAUSE;
                if now < reusable_at {
                    self.wake_at(reusable_at);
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
    fn send_filters<'g>(
        &mut self,
        gate: impl Fn() -> &'g PushGate,
        plan: &SlotPlan,
        used: &RouteSlots,
    ) -> Option<Hold> {
        let wait_for =
            |filter: &SlotFilter| Hold::on_update(HoldReason::FilterNotAcknowledged(Arc::clone(&filter.name)), None);
        let Some((_, assignment)) = &used.wanted else {
            return (!plan.filters().is_empty()).then(|| Hold::on_update(HoldReason::NoFreeSlots, None));
        };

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
                .and_then(|name| Some((name, self.slots.get_mut(name)?)))
            else {
                return Some(wait_for(filter));
            };
            if let Some(current) = slot
                .filter
                .as_mut()
                .filter(|current| current.version() == filter.version)
            {
                if current.is_reported() {
                    *current = KnownResource::Sent(resource());
                }
                if slot.pin == SlotPin::Unknown {
                    // Only the version changes, so that it tells later streams whether the slot is pinned.
                    self.send(&[name], Some(&resource()), &SlotPin::of(filter));
                } else if slot.in_flight.is_none() {
                    continue;
                }
            } else if let Some(for_cluster) = gate().holds_filter(&filter.config) {
                hold = Some(for_cluster.clone());
            } else {
                if slot.filter.is_some() || slot.may_store_rejected {
                    self.send(&[name], None, &SlotPin::None);
                }
                // Each has a response of its own, so that a rejection is about one filter.
                self.send(&[name], Some(&resource()), &SlotPin::of(filter));
            }
            hold.get_or_insert_with(|| wait_for(filter));
        }
        hold
    }

    /// Gives the refusing filter to new slots, and to those whose filter has been unused for the drain time and isn't pinned.
    fn free_slots(&mut self, plan: &SlotPlan, used: &RouteSlots, drain_time: Duration, now: Instant) {
        let mut names = Vec::new();
        for (index, name) in plan.slots().iter().enumerate() {
            let Some(slot) = self.slots.get(name).filter(|slot| !slot.is_pinned()) else {
                continue;
            };
            let free_at = slot
                .unused_since
                .and_then(|since| since.checked_add(drain_time.max(REUSE_PAUSE)));
            if slot.needs_response || free_at.is_some_and(|at| at <= now) {
                if used
                    .wanted
                    .as_ref()
                    .is_none_or(|(_, assignment)| !assignment.contains(&index))
                {
                    names.push(name);
                }
            } else if let Some(at) = free_at {
                self.wake_at(at);
            }
        }
        if !names.is_empty() {
            self.send(&names, None, &SlotPin::None);
        }
    }
}

/// Keeps only the version of the route configuration `name` that the proxy serves. None may be in flight.
fn forget_replaced_versions(routes: &TypeState, name: &str, used: &mut RouteSlots) {
    let accepted = routes.known.version(name);
    let serving = std::mem::take(&mut used.sent)
        .into_iter()
        .rfind(|(version, _)| Some(*version) == accepted);
    used.sent.extend(serving);
    used.bindings.retain(|version, _| Some(*version) == accepted);
}
