//! The slots that must keep their filter for as long as the proxy subscribes to them.
//!
//! A JWT filter with `async_fetch` has a timer and a request on Envoy's main thread. If its slot got another filter, the
//! last stream would destroy it on a worker, which can crash Envoy. While the slot keeps it, only the main thread destroys
//! it, after the connections of its listener have closed.
//!
//! Such a filter keeps downloading when no route names it. So the proxy also keeps the clusters of its key servers.

use std::time::{Duration, Instant};

use gateway_xds::filter_slots::{SlotContent, SlotPlan};
use gateway_xds::table::{ResourceType, XdsResources};

use super::pin::{KeyFreshness, SlotPin};
use super::state::Slot;

impl Slot {
    pub(super) fn is_pinned(&self) -> bool {
        self.pin != SlotPin::None
    }

    /// Advances a pinned slot that no route names to `now`. Returns when it has to be advanced again.
    pub(super) fn follow_retirement(
        &mut self,
        table: &XdsResources,
        plan: &SlotPlan,
        drain_time: Duration,
        now: Instant,
    ) -> Option<Instant> {
        let version = self.filter.as_ref()?.version();
        let drained_at = self.unused_since.get_or_insert(now).checked_add(drain_time)?;
        let SlotPin::Downloads(key_servers) = &self.pin else {
            // An unknown filter keeps all reported clusters in use, which has to end.
            self.keys = KeyFreshness::Outdated;
            if now < drained_at {
                return Some(drained_at);
            }
            self.filter = None;
            return None;
        };

        let clusters = table.of(ResourceType::Cluster);
        let lacks_server = key_servers.iter().any(|name| clusters.get(name).is_none());
        if self.keys == KeyFreshness::Unchecked {
            // If the filter is needed again, its servers may have returned with it.
            let is_needed = plan.filters().iter().any(|filter| filter.version == version);
            self.keys = if lacks_server || is_needed {
                KeyFreshness::Outdated
            } else {
                KeyFreshness::Current
            };
        }
        if lacks_server && self.keys == KeyFreshness::Current {
            if now < drained_at {
                return Some(drained_at);
            }
            self.keys = KeyFreshness::Outdated;
        }
        None
    }

    /// What a pinned slot that no route names offers to an assignment.
    pub(super) fn retired_content(&self) -> SlotContent {
        match &self.filter {
            Some(filter) if self.keys == KeyFreshness::Current => SlotContent::Pinned(Some(filter.version())),
            _ => SlotContent::Pinned(None),
        }
    }
}
