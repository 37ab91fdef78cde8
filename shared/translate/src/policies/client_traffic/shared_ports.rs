//! What the owner of each port decides for all its listeners, and which listeners of other teams it keeps out.
//!
//! Nothing here depends on the listeners or policies of the other teams.

use std::collections::{BTreeMap, BTreeSet};

use gateway_api::envoy_proxy::envoy_version::EnvoyVersion;
use gateway_api::gateway_api::gateway::listener::ProtocolType;
use gateway_ir::listener::socket::PortSocket;

use super::candidates::ClientPolicies;
use super::targeted_policy::TargetedPolicy;
use crate::listeners::candidate::ListenerCandidate;
use crate::listeners::ports::owners::{OwnedPort, PortClaim};

/// The ports of a fleet.
#[derive(Debug, Default)]
pub(crate) struct SharedPorts<'c> {
    tcp: BTreeMap<i32, SharedPort<'c>>,
    /// The listener that has each UDP port.
    udp: BTreeMap<i32, &'c ListenerCandidate<'c>>,
    /// Why a listener can't have its port, by its index in the fleet.
    refused: BTreeMap<usize, String>,
}

/// One TCP port.
#[derive(Debug)]
pub(crate) struct SharedPort<'c> {
    pub(crate) listeners: OwnedPort<'c>,
    pub(crate) socket: PortSocket,
    /// With plain HTTP, the owner's listeners that a policy has to cover, because they share one filter chain.
    pub(super) chain: Vec<&'c ListenerCandidate<'c>>,
    /// The index of the policy that this chain has.
    pub(super) chain_policy: Option<usize>,
}

impl<'c> SharedPorts<'c> {
    /// Decides the settings of `ports`. `claims` are all listeners of the fleet, and `envoy` gives one's version of Envoy.
    pub(super) fn new(
        policies: &ClientPolicies<'_, '_>,
        claims: &[PortClaim<'c>],
        ports: BTreeMap<i32, OwnedPort<'c>>,
        envoy: impl Fn(&ListenerCandidate<'_>) -> EnvoyVersion,
    ) -> Self {
        let mut shared = Self::default();
        for (number, listeners) in ports {
            let port = SharedPort::new(policies, listeners, &envoy);
            if let Some(message) = port.why_exclusive(policies) {
                let guests = port.listeners.guests.iter().filter(|guest| guest.is_valid);
                shared
                    .refused
                    .extend(guests.map(|guest| (guest.index, message.clone())));
            }
            shared.tcp.insert(number, port);
        }

        let mut udp_users = BTreeSet::new();
        for PortClaim { candidate, .. } in claims {
            if candidate.listener.protocol == ProtocolType::Udp {
                udp_users.insert((candidate.listener.port, candidate.tenant()));
            }
        }
        for claim in claims {
            let listener = claim.candidate.listener;
            // A tenant's mistake doesn't hand its port to HTTP/3.
            if listener.protocol != ProtocolType::Udp || !(claim.is_valid || claim.candidate.tenant().is_some()) {
                continue;
            }
            let port = shared.get(listener.port);
            if !port.is_some_and(|port| port.needs_udp_port(policies, claim, &udp_users)) {
                shared.udp.entry(listener.port).or_insert(claim.candidate);
            } else if claim.is_valid {
                let message = format!(
                    "an earlier listener in another namespace uses UDP port {} for HTTP/3; use another port",
                    listener.port
                );
                shared.refused.insert(claim.index, message);
            }
        }
        shared
    }

    /// The TCP port with this `number`.
    pub(crate) fn get(&self, number: i32) -> Option<&SharedPort<'c>> {
        self.tcp.get(&number)
    }

    /// The index of each listener that would invalidate the settings of an earlier one, with the message.
    pub(crate) fn refused(&self) -> impl Iterator<Item = (usize, &str)> {
        self.refused.iter().map(|(index, message)| (*index, message.as_str()))
    }

    /// The UDP listener on the port with this `number`.
    pub(super) fn udp_listener(&self, number: i32) -> Option<&'c ListenerCandidate<'c>> {
        self.udp.get(&number).copied()
    }
}

impl<'c> SharedPort<'c> {
    fn new(
        policies: &ClientPolicies<'_, '_>,
        listeners: OwnedPort<'c>,
        envoy: impl Fn(&ListenerCandidate<'_>) -> EnvoyVersion,
    ) -> Self {
        let mut port = Self {
            chain: chain_of(&listeners),
            listeners,
            socket: PortSocket::default(),
            chain_policy: None,
        };
        if policies.is_empty() {
            return port;
        }

        // The policies that the owner's listeners would have if all were valid, each with the IR name of its listener.
        let mut deciding = Vec::new();
        for claim in &port.listeners.of_owner {
            let winner = policies.by_specificity(claim.candidate).first().copied();
            deciding.extend(winner.map(|index| (claim.candidate.ir_name(), index)));
        }
        if let Some(first) = port.chain.first() {
            let mut covering = policies.by_specificity(first);
            covering.retain(|index| {
                policies
                    .get(*index)
                    .is_some_and(|policy| policy.covers_all(&port.chain))
            });
            // A policy of the platform that can't apply to the port is rejected, as in Envoy Gateway.
            if first.tenant().is_none() {
                deciding = Vec::from_iter(covering.first().map(|index| (first.ir_name(), *index)));
            }
            // The others must not get what remains of a tenant's invalid policy.
            port.chain_policy = covering.into_iter().find(|index| {
                let policy = policies.get(*index);
                policy
                    .is_some_and(|policy| !policy.is_of_tenant || policy.is_valid_on_plain_http(first, || envoy(first)))
            });
        }
        port.socket = port.socket_of(policies, &deciding);
        port
    }

    /// The socket with the `deciding` policies. Those of a tenant add to the Gateway's, which the other teams rely on.
    fn socket_of(&self, policies: &ClientPolicies<'_, '_>, deciding: &[(String, usize)]) -> PortSocket {
        let Some(first) = self.listeners.first() else {
            return PortSocket::default();
        };
        let of_gateway = policies
            .of_gateway(first)
            .filter(|policy| policy.covers_all(&self.chain));
        let mut sockets = Vec::new();
        for (name, index) in deciding {
            if let Some(policy) = policies.get(*index) {
                sockets.push((name.as_str(), policy.socket_below(of_gateway)));
            }
        }
        let mut socket = PortSocket::merged(sockets);

        if !matches!(first.listener.protocol, ProtocolType::Https | ProtocolType::Tls) {
            socket.fingerprints.clear();
        } else if let Some(policy) = of_gateway.filter(|policy| policy.parent.allows_listener_sets) {
            // Any team's listener may inherit a header that has them.
            socket = socket.or(PortSocket {
                fingerprints: policy.socket.fingerprints.clone(),
                ..PortSocket::default()
            });
        }
        socket
    }

    /// Why no other team can have a listener here: it would get the settings of a tenant's policy.
    fn why_exclusive(&self, policies: &ClientPolicies<'_, '_>) -> Option<String> {
        let first = self.listeners.first()?;
        let policy = policies.get(self.chain_policy?)?;
        let replaces_gateway_policy = policies.of_gateway(first).is_some();
        if !policy.is_of_tenant || !(policy.shapes_plain_http() || replaces_gateway_policy) {
            return None;
        }
        Some(format!(
            "an older ListenerSet in another namespace has a ClientTrafficPolicy on port {}, and Envoy applies the same \
             client settings to all listeners on a non-TLS port; use another port",
            first.listener.port
        ))
    }

    /// Whether a listener of another namespace takes precedence over the tenant's `udp` listener, and asks for HTTP/3.
    /// A namespace among the `udp_users` of this port has a UDP listener of its own, which would end its HTTP/3 anyway.
    fn needs_udp_port(
        &self,
        policies: &ClientPolicies<'_, '_>,
        udp: &PortClaim<'_>,
        udp_users: &BTreeSet<(i32, Option<&str>)>,
    ) -> bool {
        let Some(tenant) = udp.candidate.tenant() else {
            return false;
        };
        for claim in self.listeners.of_owner.iter().chain(&self.listeners.guests) {
            let candidate = claim.candidate;
            let takes_precedence = candidate
                .tenant()
                .is_none_or(|other| other != tenant && claim.index < udp.index);
            if !takes_precedence
                || candidate.listener.protocol != ProtocolType::Https
                || udp_users.contains(&(candidate.listener.port, candidate.tenant()))
            {
                continue;
            }
            let winner = policies
                .by_specificity(candidate)
                .first()
                .and_then(|index| policies.get(*index));
            if winner.is_some_and(TargetedPolicy::asks_for_http3) {
                return true;
            }
        }
        false
    }
}

/// The owner's listeners that share the filter chain of a plain HTTP port. A tenant's all count, so that none of its
/// mistakes lets its policy apply.
fn chain_of<'c>(listeners: &OwnedPort<'c>) -> Vec<&'c ListenerCandidate<'c>> {
    if !listeners.is_plain_http() {
        return Vec::new();
    }
    let counts_all = listeners.tenant().is_some() || !listeners.of_owner.iter().any(|claim| claim.is_valid);
    let counted = listeners.of_owner.iter().filter(|claim| counts_all || claim.is_valid);
    counted.map(|claim| claim.candidate).collect()
}
