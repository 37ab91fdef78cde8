//! The cached, encoded virtual hosts of one listener. A changed route only re-encodes its own host, and a route
//! configuration is the concatenation of its hosts.

use std::sync::Arc;

use bytes::Bytes;
use rustc_hash::FxHashMap;

use super::slots::RouteSlot;
use crate::message::encode::{field_len, put_field, put_field_head};
use crate::route::virtual_host::VirtualHostTemplate;

/// The field number of `RouteConfiguration.virtual_hosts`.
pub(crate) const VIRTUAL_HOSTS: u32 = 2;
/// The field number of `VirtualHost.routes`.
pub(crate) const ROUTES: u32 = 3;

/// The hosts. Each keeps its index for as long as it has routes.
#[derive(Clone, Debug, Default)]
pub(crate) struct VirtualHosts {
    hosts: Vec<Host>,
    /// The indexes of `hosts` that are unused.
    free: Vec<usize>,
    by_domain: FxHashMap<Arc<str>, usize>,
    /// The indexes of the hosts, in the order in which routes name them.
    order: Vec<usize>,
}

#[derive(Clone, Debug, Default)]
struct Host {
    /// The host, encoded as a field of the route configuration.
    encoded: Bytes,
    /// The longest direct response body among its routes, in bytes.
    longest_response: usize,
}

/// A host that has to be encoded again.
struct StaleHost {
    domain: Arc<str>,
    /// The indexes of its slots.
    members: Vec<usize>,
}

impl VirtualHosts {
    /// Adds, re-encodes or removes the hosts of the `changed` domains. These include the hostnames of all new `slots`.
    pub(crate) fn refresh(&mut self, changed: Vec<Arc<str>>, slots: &mut [RouteSlot], template: &VirtualHostTemplate) {
        let mut stale_hosts = FxHashMap::default();
        stale_hosts.reserve(changed.len());
        for domain in changed {
            let index = self.find_or_add(&domain);
            let members = Vec::new();
            stale_hosts.insert(index, StaleHost { domain, members });
        }

        self.assign_slots(slots, &mut stale_hosts);

        for (index, StaleHost { domain, members }) in stale_hosts {
            let Some(host) = self.hosts.get_mut(index) else {
                continue;
            };
            if members.is_empty() {
                *host = Host::default();
                self.by_domain.remove(&domain);
                self.free.push(index);
            } else {
                *host = Host::new(&domain, &members, slots, template);
            }
        }
    }

    /// In one pass over `slots`: links each to its host, orders the hosts, and lists the members of the stale ones.
    fn assign_slots(&mut self, slots: &mut [RouteSlot], stale_hosts: &mut FxHashMap<usize, StaleHost>) {
        let mut is_ordered = vec![false; self.hosts.len()];
        self.order.clear();
        for (slot_index, slot) in slots.iter_mut().enumerate() {
            if slot.host.is_none() {
                slot.host = self.by_domain.get(&slot.source.hostname).copied();
            }
            let Some(host_index) = slot.host else { continue };

            if let Some(is_ordered) = is_ordered.get_mut(host_index)
                && !*is_ordered
            {
                *is_ordered = true;
                self.order.push(host_index);
            }
            if let Some(stale) = stale_hosts.get_mut(&host_index) {
                stale.members.push(slot_index);
            }
        }
    }

    /// The index of the host of `domain`, which is added if there is none.
    fn find_or_add(&mut self, domain: &Arc<str>) -> usize {
        if let Some(&index) = self.by_domain.get(domain) {
            return index;
        }
        let index = match self.free.pop() {
            Some(unused) => unused,
            None => {
                self.hosts.push(Host::default());
                self.hosts.len() - 1
            }
        };
        self.by_domain.insert(Arc::clone(domain), index);
        index
    }

    /// The size of the encoded hosts, in bytes.
    pub(crate) fn bytes(&self) -> usize {
        self.hosts.iter().map(|host| host.encoded.len()).sum()
    }

    /// Appends them to a route configuration.
    pub(crate) fn append_to(&self, buffer: &mut Vec<u8>) {
        for host in self.order.iter().filter_map(|index| self.hosts.get(*index)) {
            buffer.extend_from_slice(&host.encoded);
        }
    }

    /// The domains of the hosts, in no order.
    pub(crate) fn domains(&self) -> impl Iterator<Item = &str> {
        self.by_domain.keys().map(|domain| &**domain)
    }

    /// The `names` that aren't the domain of any host.
    pub(crate) fn unserved_domains(&self, mut names: Vec<String>) -> Vec<String> {
        names.retain(|name| !self.by_domain.contains_key(name.as_str()));
        names
    }

    /// The longest direct response body among the routes, in bytes.
    pub(crate) fn longest_response(&self) -> usize {
        self.hosts
            .iter()
            .map(|host| host.longest_response)
            .max()
            .unwrap_or_default()
    }
}

impl Host {
    /// Encodes the host, and points its slots' routes into the encoded bytes, so that nothing is stored twice.
    fn new(domain: &str, members: &[usize], slots: &mut [RouteSlot], template: &VirtualHostTemplate) -> Self {
        let (encoded, route_ends) = encode_host(domain, members, slots, template);

        let mut route_ends = route_ends.into_iter();
        let mut longest_response = 0;
        for index in members {
            let Some(slot) = slots.get_mut(*index) else { continue };
            if let Some(response) = &slot.source.direct_response {
                longest_response = response.body.as_slice().len().max(longest_response);
            }
            if let Some(route) = &mut slot.fragment.route
                && let Some(end) = route_ends.next()
            {
                *route = encoded.slice(end - route.len()..end);
            }
        }
        Self {
            encoded,
            longest_response,
        }
    }
}

/// Encodes a host with the routes of the slots at `members`. Also returns where each fragment's `route` ends in it.
fn encode_host(
    domain: &str,
    members: &[usize],
    slots: &[RouteSlot],
    template: &VirtualHostTemplate,
) -> (Bytes, Vec<usize>) {
    let head = template.head(domain);
    let tail = template.tail(domain);
    let member_slots = members.iter().filter_map(|index| slots.get(*index));

    let routes_length: usize = member_slots.clone().map(encoded_routes_length).sum();
    let length = head.len() + routes_length + tail.len();
    let mut encoded = Vec::with_capacity(field_len(VIRTUAL_HOSTS, length));
    put_field_head(&mut encoded, VIRTUAL_HOSTS, length);
    encoded.extend_from_slice(&head);

    let mut route_ends = Vec::with_capacity(members.len());
    for slot in member_slots {
        for route in &slot.fragment.backend_routes {
            put_field(&mut encoded, ROUTES, route);
        }
        if let Some(route) = &slot.fragment.route {
            put_field(&mut encoded, ROUTES, route);
            route_ends.push(encoded.len());
        }
    }

    encoded.extend_from_slice(&tail);
    (Bytes::from(encoded), route_ends)
}

/// How many bytes the routes of `slot` take in a virtual host.
fn encoded_routes_length(slot: &RouteSlot) -> usize {
    let routes = slot.fragment.backend_routes.iter().chain(&slot.fragment.route);
    routes.map(|route| field_len(ROUTES, route.len())).sum()
}
