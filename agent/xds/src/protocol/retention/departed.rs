//! Keeps the endpoints and secrets that left the snapshot while a proxy may still request them.
//!
//! Envoy requests them when it has loaded their user. A proxy that lags does so for a user that was sent several
//! snapshots ago, and serves that user until its replacement arrives. It may also drop what it has with one user, and
//! request it again with the next.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Instant;

use gateway_xds::table::{ResourceType, ResourcesOfType, XdsResourceChange};

use crate::cache::ServedSnapshot;
use crate::protocol::metadata::DRAIN_MARGIN;
use crate::protocol::proxy::ProxyState;

/// As many of a type are kept as the snapshot had, and this many more. A stalled proxy needs only the oldest.
const SPARE_RESOURCES: usize = 256;

#[derive(Debug, Default)]
pub(crate) struct DepartedResources {
    by_type: BTreeMap<ResourceType, ResourcesOfType>,
    /// Since when the proxy has replied to everything.
    replied_since: Option<Instant>,
}

impl DepartedResources {
    pub(crate) fn of(&self, kind: ResourceType) -> ResourcesOfType {
        self.by_type.get(&kind).cloned().unwrap_or_default()
    }

    /// Keeps what the proxy was to have, and what its next `snapshot` lacks.
    pub(crate) fn note_removals(&mut self, proxy: &ProxyState, snapshot: &ServedSnapshot) {
        for kind in [ResourceType::Endpoints, ResourceType::Secret] {
            let Some(old) = proxy.wanted(kind) else { return };
            for change in old.changes(snapshot.table.of(kind)) {
                if let XdsResourceChange::Removed(name) = change
                    && let Some(resource) = old.get(name)
                {
                    let kept = self.by_type.entry(kind).or_default();
                    if kept.len() < old.len() + SPARE_RESOURCES {
                        kept.insert(Arc::clone(resource));
                    }
                }
            }
        }
    }

    /// Forgets them a moment after the proxy's last reply. It requests some secrets just after its ACK of their user.
    pub(crate) fn advance(&mut self, proxy: &ProxyState, awaits_filter: bool, now: Instant) {
        if awaits_filter || proxy.types.values().any(|state| !state.in_flight.is_empty()) {
            self.replied_since = None;
        } else if now >= *self.replied_since.get_or_insert(now) + DRAIN_MARGIN {
            self.by_type.clear();
        }
    }
}
