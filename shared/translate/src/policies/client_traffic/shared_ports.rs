//! The ready listeners of a fleet that have the same port number, as far as a ClientTrafficPolicy on one concerns others.

use gateway_api::gateway_api::gateway::listener::{Listener, ProtocolType};
use rustc_hash::FxHashMap;

use crate::parent::{Parent, ParentKind};

/// A ready listener, as the listeners with the same port number see it.
#[derive(Clone, Debug)]
pub(crate) struct PortNeighbour<'p> {
    /// Its name in the IR.
    pub(crate) name: String,
    /// Its Gateway or ListenerSet.
    pub(crate) parent: &'p Parent,
    /// The index of that parent in the fleet.
    pub(crate) parent_index: usize,
    /// Its spec.
    pub(crate) listener: &'p Listener,
    /// The index of its Gateway in the fleet.
    pub(crate) gateway_index: usize,
    /// Whether it is in another namespace than its Gateway.
    pub(crate) is_tenant: bool,
}

impl PortNeighbour<'_> {
    /// Whether it is `listener` itself. Listeners of different parents can be equal.
    pub(super) fn is(&self, listener: &Listener) -> bool {
        std::ptr::eq(self.listener, listener)
    }
}

/// The ready listeners of a fleet, by port number.
#[derive(Debug, Default)]
pub(crate) struct SharedPorts<'p> {
    /// The first UDP listener.
    udp: FxHashMap<i32, PortNeighbour<'p>>,
    /// The TCP-based listeners that aren't a tenant's.
    of_owners: FxHashMap<i32, Vec<PortNeighbour<'p>>>,
    /// The first TCP-based listener of a tenant, which is in the oldest ListenerSet.
    of_first_tenant: FxHashMap<i32, PortNeighbour<'p>>,
    plain_http: FxHashMap<i32, Vec<PortNeighbour<'p>>>,
    /// The first plain HTTP listener that a Gateway itself defines, also by the index of that Gateway.
    plain_http_of_gateway: FxHashMap<(i32, usize), &'p Listener>,
}

impl<'p> SharedPorts<'p> {
    /// Adds the next listener of the fleet.
    pub(crate) fn add(&mut self, neighbour: PortNeighbour<'p>) {
        let listener = neighbour.listener;
        let port = listener.port;
        if listener.protocol == ProtocolType::Udp {
            self.udp.entry(port).or_insert(neighbour);
            return;
        }
        if neighbour.is_tenant {
            self.of_first_tenant.entry(port).or_insert_with(|| neighbour.clone());
        } else {
            self.of_owners.entry(port).or_default().push(neighbour.clone());
        }
        if listener.protocol == ProtocolType::Http {
            if neighbour.parent.kind == ParentKind::Gateway {
                let key = (port, neighbour.gateway_index);
                self.plain_http_of_gateway.entry(key).or_insert(listener);
            }
            self.plain_http.entry(port).or_default().push(neighbour);
        }
    }

    /// The IR name of the UDP listener with the port number of `listener`.
    pub(super) fn udp_beside(&self, listener: &Listener) -> Option<&str> {
        Some(self.udp.get(&listener.port)?.name.as_str())
    }

    /// The listener that owns the TCP port of `listener` against a policy in `namespace`: another one that isn't a tenant's,
    /// or else that of the oldest ListenerSet, unless the policy is in its namespace.
    pub(super) fn owner_beside(&self, listener: &Listener, namespace: &str) -> Option<&PortNeighbour<'p>> {
        if let Some(of_owners) = self.of_owners.get(&listener.port) {
            return of_owners.iter().find(|neighbour| !neighbour.is(listener));
        }
        let first = self.of_first_tenant.get(&listener.port)?;
        (!first.is(listener) && *first.parent.key.namespace != *namespace).then_some(first)
    }

    /// The plain HTTP listeners on `port`. Envoy can't distinguish their clients, so they share a filter chain.
    pub(super) fn plain_http(&self, port: i32) -> &[PortNeighbour<'p>] {
        self.plain_http.get(&port).map(Vec::as_slice).unwrap_or_default()
    }

    /// The first of those that the Gateway with this index defines itself.
    pub(super) fn plain_http_of_gateway(&self, port: i32, gateway_index: usize) -> Option<&'p Listener> {
        self.plain_http_of_gateway.get(&(port, gateway_index)).copied()
    }
}
