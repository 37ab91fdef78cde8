//! The sums of the namespaces. Routes are admitted from the oldest to the youngest, each if it still fits.
//!
//! Only Routes above the allowance have an entry. A change adds up the entries of its namespace, and translates another
//! Route only if that starts or ceases to fit.

use std::collections::BTreeMap;
use std::sync::Arc;

use gateway_api::kubernetes::metadata::Timestamp;

use crate::budget::cost::{Cost, Quantity};
use crate::budget::limits::Limits;
use crate::engine::assembly::RouteId;

/// An amount of each of a namespace's two sums.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub(crate) struct Usage {
    pub(super) served: Cost,
    pub(super) stand_ins: Cost,
}

impl Usage {
    fn excess(self, room: Self) -> Option<Quantity> {
        self.served
            .excess(room.served)
            .or(self.stand_ins.excess(room.stand_ins))
    }
}

/// What one Route requested from its namespace.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Claim {
    granted: Usage,
    denied: Vec<(Usage, Quantity)>,
}

impl Claim {
    /// Records the request for `usage`.
    ///
    /// # Errors
    /// The quantity that doesn't fit into `room`.
    pub(super) fn request(&mut self, usage: Usage, room: Usage) -> Result<(), Quantity> {
        if let Some(quantity) = usage.excess(room) {
            self.denied.push((usage, quantity));
            return Err(quantity);
        }
        self.granted = usage;
        Ok(())
    }

    /// Whether each request has the same result with this `room`.
    fn holds_with(&self, room: Usage) -> bool {
        let is_still_denied = |(usage, quantity): &(Usage, Quantity)| usage.excess(room) == Some(*quantity);
        self.granted.excess(room).is_none() && self.denied.iter().all(is_still_denied)
    }
}

/// The Routes that share a sum: those of one namespace with equal limits.
type AccountKey = (Arc<str>, Limits);
/// The order of admission.
type Seniority = (Option<Timestamp>, RouteId);

/// The claims of all Routes.
#[derive(Clone, Debug, Default)]
pub(crate) struct NamespaceSums {
    accounts: BTreeMap<AccountKey, BTreeMap<Seniority, Claim>>,
    places: BTreeMap<RouteId, (Limits, Option<Timestamp>)>,
    /// The accounts to settle, with their Routes that must be translated.
    pending: BTreeMap<AccountKey, Vec<Seniority>>,
}

impl NamespaceSums {
    /// Forgets the claim of a Route that is changed or deleted.
    pub(crate) fn release(&mut self, id: &RouteId) {
        let Some((limits, created)) = self.places.remove(id) else {
            return;
        };
        let key = (Arc::clone(&id.key.namespace), limits);
        if let Some(account) = self.accounts.get_mut(&key) {
            account.remove(&(created, id.clone()));
        }
        self.pending.entry(key).or_default();
    }

    /// Notes a Route without a claim that must be translated.
    pub(crate) fn enqueue(&mut self, id: RouteId, created: Option<Timestamp>, limits: Limits) {
        let key = (Arc::clone(&id.key.namespace), limits);
        self.pending.entry(key).or_default().push((created, id));
    }

    /// Calls `translate` with the room that older Routes leave: for each enqueued Route, and for each other Route whose
    /// claim has another result now.
    pub(crate) fn settle(&mut self, mut translate: impl FnMut(&RouteId, Usage) -> Claim) {
        for (key, mut enqueued) in std::mem::take(&mut self.pending) {
            let limits = key.1;
            let mut account = self.accounts.remove(&key).unwrap_or_default();
            let mut room = Usage {
                served: limits.namespace,
                stand_ins: limits.for_stand_ins().namespace,
            };
            enqueued.extend(account.keys().cloned());
            enqueued.sort();

            for route in enqueued {
                let granted = match account.get(&route) {
                    Some(claim) if claim.holds_with(room) => claim.granted,
                    _ => {
                        let claim = translate(&route.1, room);
                        let granted = claim.granted;
                        // A claim that didn't hold is never empty afterwards, so no entry is left behind.
                        if claim != Claim::default() {
                            self.places.insert(route.1.clone(), (limits, route.0));
                            account.insert(route, claim);
                        }
                        granted
                    }
                };
                room.served = room.served.minus(granted.served);
                room.stand_ins = room.stand_ins.minus(granted.stand_ins);
            }
            if !account.is_empty() {
                self.accounts.insert(key, account);
            }
        }
    }
}
