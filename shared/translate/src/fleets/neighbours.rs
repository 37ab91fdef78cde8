//! The listeners of merged Gateways that take hostnames from each other.

use rustc_hash::FxHashMap;

use super::fleet::{ListenerContext, MergedGatewayListener};
use crate::attachment::hostnames;
use crate::listeners::GatewayListeners;

/// Listeners, each with the index of its Gateway, by their port and the key of their hostname.
type ListenersByHostname<'l> = FxHashMap<(i32, &'l str), Vec<(usize, &'l ListenerContext)>>;

/// For each Gateway, the ready listeners of the others whose hostname is more specific than one of its own on that port.
pub(super) fn by_gateway(gateways: &[GatewayListeners]) -> Vec<Vec<MergedGatewayListener>> {
    let mut neighbours = vec![Vec::new(); gateways.len()];
    if gateways.len() < 2 {
        return neighbours;
    }

    let wildcards = wildcard_listeners(gateways);
    for (index, gateway) in gateways.iter().enumerate() {
        for listener in gateway.listeners.iter().filter(|listener| listener.ready) {
            let Some(neighbour) = hostnames::as_neighbour(listener) else {
                continue;
            };
            for other in gateways_with_wider_listener(&wildcards, &neighbour) {
                if other != index
                    && let Some(list) = neighbours.get_mut(other)
                {
                    list.push(neighbour.clone());
                }
            }
        }
    }
    neighbours
}

/// The listeners with a wildcard or without a hostname. No other can lose a hostname.
fn wildcard_listeners(gateways: &[GatewayListeners]) -> ListenersByHostname<'_> {
    let mut wildcards = ListenersByHostname::default();
    for (index, gateway) in gateways.iter().enumerate() {
        for listener in &gateway.listeners {
            let hostname = hostnames::hostname(listener).unwrap_or(hostnames::ANY);
            if hostname.starts_with('*') {
                let key = (listener.listener.port, hostnames::index_key(hostname));
                wildcards.entry(key).or_default().push((index, listener));
            }
        }
    }
    wildcards
}

/// The indexes of the Gateways with a listener that `neighbour` can take hostnames from.
fn gateways_with_wider_listener(wildcards: &ListenersByHostname<'_>, neighbour: &MergedGatewayListener) -> Vec<usize> {
    let mut indexes = Vec::new();
    for key in hostnames::covering_keys(&neighbour.hostname) {
        let Some(listeners) = wildcards.get(&(neighbour.port, key)) else {
            continue;
        };
        for (index, listener) in listeners {
            if hostnames::is_closer(neighbour, listener) {
                indexes.push(*index);
            }
        }
    }
    indexes.sort_unstable();
    indexes.dedup();
    indexes
}
