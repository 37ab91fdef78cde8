//! Which listener port a client reaches. Traefik's listeners have the ports of its container, and a Service maps to them.

use gateway_api::gateway_api::gateway::listener::ProtocolType;
use gateway_api::kubernetes::metadata::ObjectKey;
use gateway_resources::{Resources, ServiceOwner};
use serde_json::json;

use super::published::PublishedList;

/// What a client connects to.
#[derive(Clone, Copy, Debug)]
pub struct ClientTarget<'a> {
    /// The port of its URL.
    pub port: i32,
    /// The hostname that selects the listener.
    pub host: &'a str,
    /// Whether it uses TLS.
    pub is_secure: bool,
    /// Whether it uses UDP.
    pub is_udp: bool,
}

/// Where the port of a client leads at one Gateway.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum PortMapping {
    /// To the listeners with the same port.
    Same,
    /// This Service forwards it to this listener port.
    Forwarded(ObjectKey, i32),
    /// No Service shows it. The listener for its protocol and hostname has this port.
    Assumed(i32),
    /// Nowhere. It is a listener's port, which this Service exposes as this other one.
    Internal(ObjectKey, i32),
}

/// One port of a Service that leads to a listener.
struct Forward {
    service: ObjectKey,
    port: i32,
    node_port: Option<i32>,
    listener_port: i32,
}

/// Whether `gateway` is another controller's, in the adopted copy `resources`.
pub(crate) fn is_adopted(resources: &Resources, gateway: &ObjectKey) -> bool {
    let found = resources.gateways().get(gateway);
    found.is_some_and(|object| PublishedList::Services.of(&object.metadata).is_some())
}

impl ClientTarget<'_> {
    /// The port of the listeners of `gateway` that are meant.
    pub fn listener_port(&self, resources: &Resources, gateway: &ObjectKey) -> i32 {
        match self.mapping(resources, gateway) {
            PortMapping::Forwarded(_, port) | PortMapping::Assumed(port) => port,
            PortMapping::Same | PortMapping::Internal(..) => self.port,
        }
    }

    /// Where its port leads at `gateway`. At this controller's Gateways, that is always the same port.
    pub fn mapping(&self, resources: &Resources, gateway: &ObjectKey) -> PortMapping {
        let Some(object) = resources.gateways().get(gateway) else {
            return PortMapping::Same;
        };
        let Some(services) = PublishedList::Services.of(&object.metadata) else {
            return PortMapping::Same;
        };
        let mut listeners = Vec::from_iter(&object.spec.listeners);
        listeners.retain(|listener| (listener.protocol == ProtocolType::Udp) == self.is_udp);
        let mut ports: Vec<i32> = listeners.iter().map(|listener| listener.port).collect();
        for set in resources.listener_sets_of(gateway) {
            ports.extend(set.spec.listeners.iter().map(|listener| listener.port));
        }

        let mut forwards = Vec::new();
        for (namespace, name) in services.iter().filter_map(|service| service.split_once('/')) {
            forwards.extend(self.forwards(resources, &ObjectKey::new(namespace, name), &ports));
        }
        if !forwards.is_empty() {
            return self.mapping_among(&forwards);
        }

        // A Gateway with a well-known port evidently has the ports that clients use.
        let default_port = if self.is_secure { 443 } else { 80 };
        if self.port != default_port || ports.contains(&80) || ports.contains(&443) {
            return PortMapping::Same;
        }
        for listener in listeners {
            let has_protocol = match listener.protocol {
                ProtocolType::Http => !self.is_secure,
                ProtocolType::Https | ProtocolType::Tls => self.is_secure,
                _ => false,
            };
            if has_protocol
                && listener
                    .hostname
                    .as_deref()
                    .is_none_or(|hostname| self.is_for(hostname))
            {
                return PortMapping::Assumed(listener.port);
            }
        }
        PortMapping::Same
    }

    fn is_for(&self, hostname: &str) -> bool {
        let host = self.host.to_ascii_lowercase();
        host == "*" || host == hostname || hostname.strip_prefix('*').is_some_and(|domain| host.ends_with(domain))
    }

    fn mapping_among(&self, forwards: &[Forward]) -> PortMapping {
        let entered = forwards
            .iter()
            .find(|forward| forward.port == self.port || forward.node_port == Some(self.port));
        let behind = forwards.iter().find(|forward| forward.listener_port == self.port);
        match (entered, behind) {
            (Some(forward), _) if forward.listener_port != self.port => {
                PortMapping::Forwarded(forward.service.clone(), forward.listener_port)
            }
            (None, Some(forward)) => PortMapping::Internal(forward.service.clone(), forward.port),
            _ => PortMapping::Same,
        }
    }

    /// The ports of the Service `key` that lead to one of `listener_ports`.
    fn forwards(&self, resources: &Resources, key: &ObjectKey, listener_ports: &[i32]) -> Vec<Forward> {
        let service = resources.services().get(key);
        let ports = service
            .and_then(|found| found.spec.ports.as_deref())
            .unwrap_or_default();
        let mut forwards = Vec::new();
        for port in ports {
            if (port.protocol.as_deref() == Some("UDP")) != self.is_udp {
                continue;
            }
            let target = match json!(port.target_port).as_i64() {
                Some(number) => i32::try_from(number).ok(),
                None => endpoint_port(resources, key, port.name.as_deref().unwrap_or_default()),
            };
            // Most controllers give their Service the listeners' ports, whatever ports their pods have.
            let has_listener = listener_ports.contains(&port.port);
            let is_mirrored = has_listener && ports.iter().any(|other| Some(other.port) == target);
            let listener_port = match target {
                Some(number) if listener_ports.contains(&number) && !is_mirrored => number,
                _ if has_listener => port.port,
                _ => continue,
            };
            forwards.push(Forward {
                service: key.clone(),
                port: port.port,
                node_port: port.node_port,
                listener_port,
            });
        }
        forwards
    }
}

/// The number that the port `name` of `service` has at its endpoints.
fn endpoint_port(resources: &Resources, service: &ObjectKey, name: &str) -> Option<i32> {
    let slices = resources.slices_of(ServiceOwner::Service, service);
    let mut ports = slices.iter().flat_map(|slice| &slice.ports);
    ports
        .find(|port| port.name.as_deref().unwrap_or_default() == name)?
        .port
}
