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

impl VirtualHosts {
    /// Adds, re-encodes or removes the hosts of the `changed` domains. These include the hostnames of all new `slots`.
    pub(crate) fn refresh(&mut self, changed: Vec<Arc<str>>, slots: &mut [RouteSlot], template: &VirtualHostTemplate) {
        let mut stale: FxHashMap<usize, (Arc<str>, Vec<usize>)> = changed
            .into_iter()
            .map(|domain| (self.index_of(&domain), (domain, Vec::new())))
            .collect();
        let mut seen = vec![false; self.hosts.len()];
        self.order.clear();
        for (index, slot) in slots.iter_mut().enumerate() {
            slot.host = slot.host.or_else(|| self.by_domain.get(&slot.source.hostname).copied());
            let Some(place) = slot.host else { continue };
            if seen.get_mut(place).is_some_and(|seen| !std::mem::replace(seen, true)) {
                self.order.push(place);
            }
            if let Some((_, members)) = stale.get_mut(&place) {
                members.push(index);
            }
        }
        for (place, (domain, members)) in stale {
            let Some(host) = self.hosts.get_mut(place) else {
                continue;
            };
            if members.is_empty() {
                *host = Host::default();
                self.by_domain.remove(&domain);
                self.free.push(place);
            } else {
                host.encode(&domain, &members, slots, template);
            }
        }
    }

    /// The index of the host of `domain`, which is added if there is none.
    fn index_of(&mut self, domain: &Arc<str>) -> usize {
        *self.by_domain.entry(Arc::clone(domain)).or_insert_with(|| {
            self.free.pop().unwrap_or_else(|| {
                self.hosts.push(Host::default());
                self.hosts.len() - 1
            })
        })
    }

    /// The size of the encoded hosts, in bytes.
    pub(crate) fn bytes(&self) -> usize {
        self.hosts.iter().map(|host| host.encoded.len()).sum()
    }

    /// Appends them to a route configuration.
    pub(crate) fn append_to(&self, buffer: &mut Vec<u8>) {
        let hosts = self.order.iter().filter_map(|place| self.hosts.get(*place));
        hosts.for_each(|host| buffer.extend_from_slice(&host.encoded));
    }

    /// Whether `domain` is that of a host.
    pub(crate) fn has_domain(&self, domain: &str) -> bool {
        self.by_domain.contains_key(domain)
    }

    /// The `names` that aren't the domain of any host.
    pub(crate) fn unserved_domains(&self, names: &[String]) -> Vec<String> {
        names.iter().filter(|name| !self.has_domain(name)).cloned().collect()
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
    fn encode(&mut self, domain: &str, members: &[usize], slots: &mut [RouteSlot], template: &VirtualHostTemplate) {
        let head = template.head(domain);
        let tail = template.tail(domain);
        let fragments = || members.iter().filter_map(|index| Some(&slots.get(*index)?.fragment));
        let routes = fragments().flat_map(|fragment| fragment.backend_routes.iter().chain(&fragment.route));
        let length = head.len() + routes.map(|route| field_len(ROUTES, route.len())).sum::<usize>() + tail.len();
        let mut encoded = Vec::with_capacity(field_len(VIRTUAL_HOSTS, length));
        put_field_head(&mut encoded, VIRTUAL_HOSTS, length);
        encoded.extend_from_slice(&head);
        let mut ends = Vec::with_capacity(members.len());
        for fragment in fragments() {
            for route in &fragment.backend_routes {
                put_field(&mut encoded, ROUTES, route);
            }
            if let Some(route) = &fragment.route {
                put_field(&mut encoded, ROUTES, route);
                ends.push(encoded.len());
            }
        }
        encoded.extend_from_slice(&tail);
        self.encoded = Bytes::from(encoded);
        self.longest_response = 0;
        let mut ends = ends.into_iter();
        for index in members {
            let Some(RouteSlot {
                source,
                fragment,
                host: _,
            }) = slots.get_mut(*index)
            else {
                continue;
            };
            let response = source
                .direct_response
                .as_ref()
                .map_or(0, |response| response.body.as_slice().len());
            self.longest_response = self.longest_response.max(response);
            if let Some(route) = &mut fragment.route
                && let Some(end) = ends.next()
            {
                *route = self.encoded.slice(end - route.len()..end);
            }
        }
    }
}
