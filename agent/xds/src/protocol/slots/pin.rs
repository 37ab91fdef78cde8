//! Whether a slot is [pinned](super::pinning), and whether routes may return to its filter.

use std::collections::BTreeSet;

use gateway_xds::filter_slots::SlotFilter;

/// Whether a slot must keep its filter.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) enum SlotPin {
    /// The slot can take another filter.
    #[default]
    None,
    /// The filter downloads keys from these clusters.
    Downloads(BTreeSet<String>),
    /// The slot's version doesn't say, so the filter may download keys.
    Unknown,
}

impl SlotPin {
    pub(super) fn of(filter: &SlotFilter) -> Self {
        if filter.key_servers.is_empty() {
            Self::None
        } else {
            Self::Downloads(filter.key_servers.clone())
        }
    }
}

/// Whether routes may return to a pinned filter. Its keys never expire, so they have to be as recent as if it had served.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum KeyFreshness {
    #[default]
    Current,
    /// The proxy has just reported the filter.
    Unchecked,
    /// Its key server has been missing from the snapshot, so the proxy may have old endpoints for it.
    Outdated,
}
