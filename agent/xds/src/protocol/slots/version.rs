//! Versions on the wire. They have what the next stream needs to know, because the proxy reports them to whichever replica
//! it connects to.
//!
//! | Resource | Version |
//! |---|---|
//! | A route configuration | `HASH/3/10`, with the slots that it names |
//! | A listener | `HASH/@SOCKET CHAIN`, with a hash of its address and the name of its default chain |
//! | A listener with renewed slots | The same and `/=PUBLISHED ROUTES…`, with its hash in the snapshot and its renewed route configurations |
//! | A slot that can take another filter | `free`, or `+HASH`, which earlier builds read as `HASH` |
//! | A pinned slot | `HASH CLUSTERS…`, with its key servers. Any other version also counts as pinned |

use std::collections::BTreeSet;

use gateway_xds::table::Resource;

use super::pin::SlotPin;

/// The version of a slot that has the refusing filter.
pub(super) const FREE: &str = "free";

const RENEWAL_MARK: &str = "/=";
const REPLACEABLE_MARK: char = '+';
const SEPARATOR: char = '/';

/// The `version` that a proxy reports for a resource, without any slots.
pub fn content_version(version: &str) -> &str {
    version.split_once(SEPARATOR).map_or(version, |(content, _)| content)
}

/// The version that the snapshot has for a resource that a proxy has in this `version`.
pub fn published_version(version: &str) -> &str {
    match version.split_once(RENEWAL_MARK) {
        Some((_, renewal)) => renewal.split_once(' ').map_or(renewal, |(published, _)| published),
        None => content_version(version),
    }
}

/// What follows the version of the listener that is `published`, but for these renewed `routes`.
pub(super) fn renewal_suffix(published: &Resource, routes: &[&str]) -> String {
    format!("{RENEWAL_MARK}{} {}", published.version_info(), routes.join(" "))
}

/// The renewed route configurations in the reported `version` of a listener.
pub(super) fn renewed_routes(version: &str) -> impl Iterator<Item = &str> {
    let renewal = version.split_once(RENEWAL_MARK).map_or("", |(_, renewal)| renewal);
    renewal.split(' ').skip(1)
}

/// The version of a slot that has `filter`.
pub(super) fn of_slot(filter: &Resource, pin: &SlotPin) -> String {
    let mut version = filter.version_info();
    match pin {
        SlotPin::None => version.insert(0, REPLACEABLE_MARK),
        SlotPin::Downloads(clusters) => {
            for cluster in clusters {
                version.push(' ');
                version.push_str(cluster);
            }
        }
        SlotPin::Unknown => {}
    }
    version
}

/// The version of the filter in a slot with this reported `version`, if it has one of ours, and the slot's pin.
pub(super) fn parse_slot(version: &str) -> (Option<u64>, SlotPin) {
    if version == FREE {
        return (None, SlotPin::None);
    }
    let (hash, pin) = if let Some(hash) = version.strip_prefix(REPLACEABLE_MARK) {
        (hash, SlotPin::None)
    } else if let Some((hash, clusters)) = version.split_once(' ') {
        (
            hash,
            SlotPin::Downloads(clusters.split(' ').map(str::to_owned).collect()),
        )
    } else {
        (version, SlotPin::Unknown)
    };
    match u64::from_str_radix(hash, 16) {
        Ok(filter) => (Some(filter), pin),
        Err(_) => (None, SlotPin::Unknown),
    }
}

/// What follows the version of routes that name these `slots`.
pub(super) fn suffix(slots: &BTreeSet<usize>) -> String {
    slots
        .iter()
        .flat_map(|slot| [SEPARATOR.to_string(), slot.to_string()])
        .collect()
}

/// The version of the content and the slots in a reported `version`. `None` for that of another control plane.
pub(super) fn parse(version: &str) -> Option<(u64, BTreeSet<usize>)> {
    let mut parts = version.split(SEPARATOR);
    let content = u64::from_str_radix(parts.next()?, 16).ok()?;
    Some((content, parts.map(|slot| slot.parse().ok()).collect::<Option<_>>()?))
}
