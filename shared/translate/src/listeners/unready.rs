//! Listeners that aren't ready. Another listener must not serve their hostnames without their protection.

use gateway_api::gateway_api::gateway::listener::ProtocolType;
use gateway_api::raw_object::{RawId, RawKind};
use gateway_ir::protection::{ProtectionKind, UnreadyListener};

use super::candidate::{GatewayInput, ListenerCandidate};
use super::hostnames;
use super::parents::{ListenerParent, of_gateway};
use crate::policies::attachment::attached::winner;
use crate::policies::placement::protections;

/// What gives a listener a protection.
#[derive(PartialEq)]
enum Protector {
    Policy(RawId),
    /// The `spec.tls.frontend` of the Gateway with this index.
    Frontend(usize),
}

/// The IR of an HTTP, HTTPS or protected TLS listener with a hostname, before its routes are known.
pub(super) fn ir_listener(
    candidate: &ListenerCandidate<'_>,
    gateways: &[GatewayInput<'_>],
    parents: &[ListenerParent<'_>],
) -> Option<UnreadyListener> {
    let listener = candidate.listener;
    let is_protected = !protectors(candidate, gateways, parents).is_empty();
    match listener.protocol {
        ProtocolType::Http | ProtocolType::Https => {}
        ProtocolType::Tls if is_protected => {}
        ProtocolType::Tls | ProtocolType::Tcp | ProtocolType::Udp | ProtocolType::Other(_) => return None,
    }
    Some(UnreadyListener {
        name: candidate.ir_name(),
        external_port: u32::try_from(listener.port).ok()?,
        hostname: listener.hostname.clone().filter(|name| hostnames::is_valid(name))?,
        is_protected,
    })
}

/// Whether `listener` would have a protection that `other` lacks.
pub(super) fn has_protection_beyond(
    listener: &ListenerCandidate<'_>,
    other: &ListenerCandidate<'_>,
    gateways: &[GatewayInput<'_>],
    parents: &[ListenerParent<'_>],
) -> bool {
    let of_other = protectors(other, gateways, parents);
    protectors(listener, gateways, parents)
        .iter()
        .any(|protector| !of_other.contains(protector))
}

fn protectors(
    candidate: &ListenerCandidate<'_>,
    gateways: &[GatewayInput<'_>],
    parents: &[ListenerParent<'_>],
) -> Vec<Protector> {
    let listener = candidate.listener;
    let mut policies = candidate.protecting_policies();
    for inherited in &candidate.spec.inherited_policies {
        if protections(&inherited.policy).next().is_some() {
            policies.push(inherited.policy.id.clone());
        }
    }
    policies.extend(client_traffic_policy(candidate, parents));
    let closed_by = candidate.spec.misplaced_protection.as_ref();
    policies.extend(closed_by.and_then(|cause| cause.by.policy()).cloned());

    let mut protectors: Vec<Protector> = policies.into_iter().map(Protector::Policy).collect();
    let frontend = gateways
        .get(candidate.gateway_index)
        .and_then(|input| input.frontend.on_port(listener.port));
    if frontend.is_some() && (listener.protocol == ProtocolType::Https || closed_by.is_some()) {
        protectors.push(Protector::Frontend(candidate.gateway_index));
    }
    protectors
}

/// The most specific ClientTrafficPolicy that has a protection for the listener. A tenant's policy without one doesn't
/// remove that of the Gateway.
fn client_traffic_policy(candidate: &ListenerCandidate<'_>, parents: &[ListenerParent<'_>]) -> Option<RawId> {
    let listener = candidate.listener;
    let parent = parents.get(candidate.parent_index)?;
    let gateway = of_gateway(parents, candidate.gateway_index).first()?;
    for (target, section) in [(parent, Some(listener.name.as_str())), (parent, None), (gateway, None)] {
        let Some(policy) = winner(&target.attached, RawKind::ClientTrafficPolicy, section) else {
            continue;
        };
        // Even a certificate that refuses no client can be forwarded to a backend.
        let is_set = |kind: &ProtectionKind| kind.need().is_met_by(listener) && kind.in_spec(&policy.spec).is_some();
        if ProtectionKind::ALL.iter().any(is_set) {
            return Some(policy.id.clone());
        }
    }
    None
}
