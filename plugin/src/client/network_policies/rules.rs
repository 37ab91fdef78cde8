//! Decides whether NetworkPolicies deny a connection. If an unread object could allow it, they don't.

use std::collections::BTreeMap;
use std::net::IpAddr;

use gateway_api::kubernetes::label_selector::{LabelSelector, LabelSelectorOperator, LabelSelectorRequirement};

use super::objects::{
    ClusterObject, DeclaredPort, IpBlock, NumberOrName, PolicyPeer, PolicyPort, PolicyRule, PolicySpec, PolicyType,
    Transport,
};

pub(super) type NetworkPolicy = ClusterObject<PolicySpec>;

/// The labels of an object, or those of them that are known.
#[derive(Clone, Debug, Default)]
pub(super) struct KnownLabels {
    pub(super) labels: BTreeMap<String, String>,
    pub(super) is_complete: bool,
}

/// One end of a connection. The default is an unknown one, which may be any pod or address.
#[derive(Clone, Debug, Default)]
pub(super) struct ConnectionEnd {
    pub(super) namespace: Option<String>,
    pub(super) namespace_labels: KnownLabels,
    pub(super) labels: KnownLabels,
    /// Empty if they are unknown.
    pub(super) addresses: Vec<IpAddr>,
    pub(super) ports: Option<Vec<DeclaredPort>>,
    pub(super) node: Option<String>,
    pub(super) host_network: bool,
    /// Whether it is outside the cluster, so that no selector of pods or namespaces matches it.
    pub(super) is_external: bool,
}

/// A connection to a port of a pod, which is not the port of its Service.
#[derive(Clone, Copy, Debug)]
pub(super) struct Connection<'e> {
    pub(super) from: &'e ConnectionEnd,
    pub(super) to: &'e ConnectionEnd,
    pub(super) transport: Transport,
    /// `None` if it is unknown.
    pub(super) port: Option<i32>,
}

impl<'e> Connection<'e> {
    /// The pod that policies of this `direction` select, and the end that their rules name.
    pub(super) const fn pod_and_peer(&self, direction: PolicyType) -> (&'e ConnectionEnd, &'e ConnectionEnd) {
        match direction {
            PolicyType::Ingress => (self.to, self.from),
            PolicyType::Egress => (self.from, self.to),
        }
    }
}

/// The `policies` that isolate a pod in this `direction`, if none of them allows `connection`; otherwise none. They are
/// those of the pod's namespace.
pub(super) fn denying_policies<'p>(
    policies: &'p [NetworkPolicy],
    direction: PolicyType,
    connection: &Connection<'_>,
) -> Vec<&'p NetworkPolicy> {
    let (pod, peer) = connection.pod_and_peer(direction);
    // Most network plugins don't apply policies to the host's network, and a pod always reaches its own node.
    let may_be_own_node = peer.host_network && (pod.node.is_none() || pod.node == peer.node);
    if pod.host_network || may_be_own_node {
        return Vec::new();
    }

    let mut isolating = Vec::new();
    for policy in policies {
        let selects_pod = pod.labels.matches(&policy.spec.pod_selector);
        let Some(rules) = rules_for(&policy.spec, direction) else {
            continue;
        };
        if selects_pod == Some(false) {
            continue;
        }
        let namespace = &policy.metadata.namespace;
        if rules.iter().any(|rule| may_allow(rule, namespace, peer, connection)) {
            return Vec::new();
        }
        if selects_pod == Some(true) {
            isolating.push(policy);
        }
    }
    isolating
}

/// The rules for `direction`; `None` if the policy doesn't isolate pods in it.
pub(super) fn rules_for(policy: &PolicySpec, direction: PolicyType) -> Option<&[PolicyRule]> {
    let (rules, is_default_type) = match direction {
        PolicyType::Ingress => (&policy.ingress, true),
        PolicyType::Egress => (&policy.egress, !policy.egress.is_empty()),
    };
    let applies = policy.policy_types.contains(&direction) || (policy.policy_types.is_empty() && is_default_type);
    applies.then_some(rules.as_slice())
}

/// Whether `rule`, of a policy in `namespace`, may allow `connection` with `peer`.
fn may_allow(rule: &PolicyRule, namespace: &str, peer: &ConnectionEnd, connection: &Connection<'_>) -> bool {
    let has_port = rule.ports.is_empty() || rule.ports.iter().any(|port| may_be_port(port, connection));
    let has_peer = rule.peers.is_empty() || rule.peers.iter().any(|entry| may_be_peer(entry, namespace, peer));
    has_port && has_peer
}

fn may_be_port(allowed: &PolicyPort, connection: &Connection<'_>) -> bool {
    if allowed.protocol != connection.transport {
        return false;
    }
    let Some(port) = connection.port else { return true };
    match &allowed.port {
        None => true,
        Some(NumberOrName::Number(first)) => (*first..=allowed.end_port.unwrap_or(*first)).contains(&port),
        Some(NumberOrName::Name(name)) => {
            connection.to.ports.is_none() || connection.to.named_port(name, connection.transport) == Some(port)
        }
    }
}

fn may_be_peer(allowed: &PolicyPeer, policy_namespace: &str, peer: &ConnectionEnd) -> bool {
    if let Some(block) = &allowed.ip_block {
        return peer.addresses.is_empty() || peer.addresses.iter().any(|address| may_be_in_block(block, *address));
    }
    if peer.is_external {
        return false;
    }
    let may_be_in_namespace = match &allowed.namespace_selector {
        Some(selector) => peer.namespace_labels.matches(selector) != Some(false),
        None => peer
            .namespace
            .as_deref()
            .is_none_or(|namespace| namespace == policy_namespace),
    };
    let may_be_selected = match &allowed.pod_selector {
        Some(selector) => peer.labels.matches(selector) != Some(false),
        None => true,
    };
    may_be_in_namespace && may_be_selected
}

fn may_be_in_block(block: &IpBlock, address: IpAddr) -> bool {
    let is_excepted = block
        .except
        .iter()
        .any(|cidr| cidr_contains(cidr, address) == Some(true));
    !is_excepted && cidr_contains(&block.cidr, address) != Some(false)
}

/// Whether `cidr` contains `address`; `None` if it can't be parsed.
fn cidr_contains(cidr: &str, address: IpAddr) -> Option<bool> {
    let (network, length) = cidr.split_once('/')?;
    let length: u32 = length.parse().ok()?;
    let equal_bits = match (network.parse().ok()?, address) {
        (IpAddr::V4(network), IpAddr::V4(address)) => (network.to_bits() ^ address.to_bits()).leading_zeros(),
        (IpAddr::V6(network), IpAddr::V6(address)) => (network.to_bits() ^ address.to_bits()).leading_zeros(),
        _ => return Some(false),
    };
    Some(equal_bits >= length)
}

impl ConnectionEnd {
    /// The number of the container port with this `name`.
    pub(super) fn named_port(&self, name: &str, transport: Transport) -> Option<i32> {
        let mut ports = self.ports.iter().flatten();
        let port = ports.find(|port| port.name.as_deref() == Some(name) && port.protocol == transport)?;
        Some(port.container_port)
    }
}

impl KnownLabels {
    /// Whether `selector` matches; `None` if that depends on an unknown label.
    fn matches(&self, selector: &LabelSelector) -> Option<bool> {
        let mut terms = Vec::new();
        for (name, wanted) in &selector.match_labels {
            terms.push(self.value(name).map(|value| value == Some(wanted)));
        }
        for requirement in &selector.match_expressions {
            terms.push(self.meets(requirement));
        }

        if terms.contains(&Some(false)) {
            Some(false)
        } else if terms.contains(&None) {
            None
        } else {
            Some(true)
        }
    }

    fn meets(&self, requirement: &LabelSelectorRequirement) -> Option<bool> {
        let value = self.value(&requirement.key)?;
        let is_listed = value.is_some_and(|value| requirement.values.contains(value));
        match requirement.operator {
            LabelSelectorOperator::In => Some(is_listed),
            LabelSelectorOperator::NotIn => Some(!is_listed),
            LabelSelectorOperator::Exists => Some(value.is_some()),
            LabelSelectorOperator::DoesNotExist => Some(value.is_none()),
            LabelSelectorOperator::Other(_) => None,
        }
    }

    /// The value of the label `name`, or its absence; `None` if it is unknown.
    fn value(&self, name: &str) -> Option<Option<&String>> {
        let value = self.labels.get(name);
        (value.is_some() || self.is_complete).then_some(value)
    }
}
