//! Listeners that take over each other's addresses.
//!
//! Envoy rejects a listener whose address another one has, even if the same response changes that other one: its old
//! version keeps listening until the new one is warm. So a listener that moves away is first removed, in the same
//! response as those that take its address, and added again right after.

use std::collections::BTreeMap;
use std::sync::Arc;

use gateway_xds::message::decode::contents;
use gateway_xds::table::{Resource, ResourcesOfType};

/// The field number of `Listener.address`.
const ADDRESS: u32 = 2;

/// What has to happen before listeners can be sent.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct AddressConflicts {
    /// Listeners that are removed first and sent again afterwards.
    pub(super) remove_first: Vec<Arc<str>>,
    /// Listeners that must wait, each with the listener that holds its address and can't be updated yet.
    pub(super) wait: Vec<(Arc<str>, Arc<str>)>,
}

/// Finds the address conflicts that listener `updates` and `removals` cause on a proxy that has `known`.
pub(super) fn address_conflicts(
    known: &ResourcesOfType,
    updates: &[Arc<Resource>],
    removals: &[Arc<str>],
) -> AddressConflicts {
    let mut conflicts = AddressConflicts::default();
    if updates.is_empty() || known.is_empty() {
        return conflicts;
    }

    let mut holders: BTreeMap<&[u8], &Arc<str>> = BTreeMap::new();
    for listener in known.iter() {
        if !removals.contains(&listener.name)
            && let Some(address) = address(listener)
        {
            holders.insert(address, &listener.name);
        }
    }

    for update in updates {
        let Some(holder) = address(update).and_then(|address| holders.get(address).copied()) else {
            continue;
        };
        if *holder == update.name {
            continue;
        }
        let is_holder_updated = updates.iter().any(|other| other.name == *holder);
        if !is_holder_updated {
            conflicts.wait.push((Arc::clone(&update.name), Arc::clone(holder)));
        } else if !conflicts.remove_first.contains(holder) {
            conflicts.remove_first.push(Arc::clone(holder));
        }
    }
    conflicts
}

/// Where a listener listens, in a form that can be compared.
fn address(resource: &Resource) -> Option<&[u8]> {
    contents(&resource.body, ADDRESS).next()
}

#[cfg(test)]
mod tests {
    use envoy_types::pb::envoy::config::core::v3::socket_address::PortSpecifier;
    use envoy_types::pb::envoy::config::core::v3::{Address, SocketAddress, address};
    use envoy_types::pb::envoy::config::listener::v3::Listener;
    use prost::Message as _;

    use super::*;

    fn listener(name: &str, port: u32) -> Arc<Resource> {
        let socket = SocketAddress {
            address: "0.0.0.0".to_owned(),
            port_specifier: Some(PortSpecifier::PortValue(port)),
            ..SocketAddress::default()
        };
        let address = Address {
            address: Some(address::Address::SocketAddress(socket)),
        };
        let body = Listener {
            name: name.to_owned(),
            address: Some(address),
            ..Listener::default()
        };
        Arc::new(Resource::new(name, body.encode_to_vec()))
    }

    fn conflicts(known: &[(&str, u32)], updates: &[(&str, u32)], removals: &[&str]) -> (String, String) {
        let mut table = ResourcesOfType::default();
        for (name, port) in known {
            table.insert(listener(name, *port));
        }
        let updates: Vec<_> = updates.iter().map(|(name, port)| listener(name, *port)).collect();
        let removals: Vec<_> = removals.iter().map(|name| Arc::from(*name)).collect();
        let AddressConflicts { remove_first, wait } = address_conflicts(&table, &updates, &removals);
        let wait: Vec<_> = wait.iter().map(|(who, whom)| format!("{who} for {whom}")).collect();
        (remove_first.join(" "), wait.join(" "))
    }

    #[test]
    fn listener_is_removed_before_another_takes_its_address() {
        let nothing = (String::new(), String::new());
        assert_eq!(conflicts(&[("web", 80)], &[("web", 443)], &[]), nothing);
        assert_eq!(conflicts(&[("web", 80)], &[("plain", 80)], &["web"]), nothing);
        assert_eq!(
            conflicts(&[("web", 80)], &[("plain", 80), ("web", 443)], &[]),
            ("web".to_owned(), String::new())
        );
        let (both, _) = conflicts(&[("a", 80), ("b", 81)], &[("a", 81), ("b", 80)], &[]);
        assert_eq!(both, "b a");
        assert_eq!(
            conflicts(&[("web", 80)], &[("plain", 80)], &[]),
            (String::new(), "plain for web".to_owned())
        );
    }
}
