//! The version of a route configuration on the wire. It lists the slots that the routes name, so that the proxy reports
//! them to whichever replica it connects to next.

use std::collections::BTreeSet;

const SEPARATOR: char = '/';

/// The `version` that a proxy reports for a resource, without any slots.
pub fn content_version(version: &str) -> &str {
    version.split_once(SEPARATOR).map_or(version, |(content, _)| content)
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
