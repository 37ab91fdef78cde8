//! ClientTrafficPolicy: a listener's settings for clients. The policy on the listener wins, else the one on its
//! ListenerSet, else the one on the whole Gateway; among policies with the same target, the oldest. A policy from
//! another namespace than the Gateway's can't weaken what the Gateway's owner requires.

mod connection;
pub(crate) mod default_host;
mod header_mutation;
mod headers;
mod http3;
mod requests;
mod shared_ports;
mod socket;
mod targeted_policy;
mod tenant;
mod tls;

use gateway_api::client_traffic_policy::ClientTrafficPolicySpec;
use gateway_api::diagnostic::{Diagnostic, FieldPath};
use gateway_api::gateway_api::gateway::listener::{Listener, ProtocolType};
use gateway_api::kubernetes::metadata::Object;
use gateway_api::raw_object::RawKind;
use rustc_hash::FxHashMap;

pub(crate) use self::shared_ports::{PortNeighbour, SharedPorts};
use self::socket::{PortOwner, SocketSettings};
use self::targeted_policy::{OwnerSettings, Placement, TargetedPolicy};
use super::enforcement::{FailClosedCause, FailClosedScope};
use super::left_out::translate_valid;
use super::placement::protections;
use crate::engine::view::TrackedResources;
use crate::listeners::candidate::GatewayInput;
use crate::listeners::ir_listener::IrListener;
use crate::listeners::parents::{ListenerParent, of_gateway};
use crate::parent::{Parent, ParentKind, listener_list};
use crate::policies::attachment::decision::PolicyDecision;
use crate::policies::attachment::spec::{INVALID, ParsedSpec};

/// The ClientTrafficPolicies of a fleet, and the faults and warnings collected while its listeners are built.
#[derive(Debug)]
pub(crate) struct ClientTraffic<'p, 'a> {
    parents: &'p [ListenerParent<'a>],
    policies: Vec<TargetedPolicy<'p, 'a>>,
    /// The index of the oldest policy on each parent and section.
    winners: FxHashMap<(&'p Parent, Option<&'a str>), usize>,
}

impl<'p, 'a> ClientTraffic<'p, 'a> {
    /// Reads the policies on `parents`.
    pub(crate) fn new(parents: &'p [ListenerParent<'a>]) -> Self {
        let mut policies = Vec::new();
        let mut winners = FxHashMap::default();
        for parent in parents {
            for (index, attached) in parent.attached.iter().enumerate() {
                if attached.policy.id.kind != RawKind::ClientTrafficPolicy {
                    continue;
                }
                let mut spec = ParsedSpec::from_policy(attached.policy);
                if attached.policy.metadata.refused.is_some() {
                    // Any setting may be what Envoy rejected. The fault closes the listener's routes.
                    spec.value = ClientTrafficPolicySpec::default();
                }
                let connection = translate_valid(attached.policy, None, &spec, connection::connection_settings);
                let versions = translate_valid(attached.policy, None, &spec, requests::version_settings);
                let left_out = versions.left_out.iter().chain(&connection.left_out);
                winners
                    .entry((&parent.name, attached.section))
                    .or_insert(policies.len());
                policies.push(TargetedPolicy {
                    parent,
                    index,
                    attached,
                    spec,
                    faults: left_out.map(|setting| setting.fault.clone()).collect(),
                    connection,
                    versions,
                    warnings: Vec::new(),
                    default_host_from_routes: Vec::new(),
                    uncovered: FxHashMap::default(),
                });
            }
        }
        Self {
            parents,
            policies,
            winners,
        }
    }

    /// Whether the fleet has no such policy.
    pub(crate) const fn is_empty(&self) -> bool {
        self.policies.is_empty()
    }

    /// The index of the winning (oldest) policy at a target.
    fn winner_at(&self, parent: &ListenerParent<'_>, section: Option<&str>) -> Option<usize> {
        self.winners.get(&(&parent.name, section)).copied()
    }

    /// The candidate policies for a listener, most specific first and at most one per target.
    fn by_specificity(&self, parent: &ListenerParent<'_>, listener: &str) -> Vec<usize> {
        let mut candidates = Vec::new();
        candidates.extend(self.winner_at(parent, Some(listener)));
        candidates.extend(self.winner_at(parent, None));
        if let Some(gateway) = self.gateway_above(parent) {
            candidates.extend(self.winner_at(gateway, None));
        }
        candidates
    }

    /// The Gateway of a ListenerSet; `None` if `parent` is the Gateway itself.
    fn gateway_above(&self, parent: &ListenerParent<'_>) -> Option<&'p ListenerParent<'a>> {
        match parent.name.kind {
            ParentKind::Gateway => None,
            ParentKind::ListenerSet => of_gateway(self.parents, parent.gateway_index).first(),
        }
    }

    /// Applies the winning policy for `listener`, which the parent with `parent_index` defines, to its IR listener.
    /// Returns why its routes fail closed if the policy can't be enforced as written.
    pub(crate) fn apply_to(
        &mut self,
        view: &TrackedResources<'_>,
        input: &GatewayInput<'_>,
        parent_index: usize,
        listener: &Listener,
        ports: &SharedPorts<'_>,
        ir_listener: &mut IrListener,
    ) -> Option<FailClosedCause> {
        let conventions = || view.conventions(Some(input.gateway), input.envoy_proxy);
        if let IrListener::Http(ir_listener) = ir_listener {
            // Only where the header is the default does the listener depend on the version of its proxies.
            ir_listener.retry_after = view.conventions(None, None).retry_after && conventions().retry_after;
        }

        if self.is_empty() {
            return None;
        }
        let parent = self.parents.get(parent_index)?;
        let gateway_namespace = input.gateway.key().namespace;
        let mut candidates = self.by_specificity(parent, &listener.name);
        let most_specific = candidates.first().and_then(|index| self.policies.get_mut(*index));
        let unenforceable = most_specific.and_then(TargetedPolicy::check_placement);
        if parent.name.key.namespace != gateway_namespace
            && let Some(section_policy) = self.section_policy_of_chain(parent, listener, ports)
        {
            self.add_before_gateway_policy(section_policy, &mut candidates);
        }
        let (winner, ignored_protection) = self.first_covering_chain(&candidates, listener, ports, &gateway_namespace);
        let Some(winner) = winner else {
            return unenforceable.or(ignored_protection);
        };

        let mut placement = Placement {
            listener: &listener.name,
            udp_listener: ports.udp_beside(listener),
            port_owner: None,
            owner: None,
        };
        let policy = self.policies.get(winner)?;
        if !policy.belongs_to_owner(&gateway_namespace) {
            let port_owner = ports.owner_beside(listener, &policy.attached.policy.id.key.namespace);
            placement.port_owner = port_owner.map(|owner| self.port_owner(owner));
            placement.owner = Some(self.owner_settings(view, &candidates, &gateway_namespace, ir_listener));
        }
        let policy = self.policies.get_mut(winner)?;
        let cause = policy.apply_to(view, || conventions().envoy, &placement, ir_listener);
        unenforceable.or(cause).or(ignored_protection)
    }

    /// The listener `owner`, and what its policy sets for the socket.
    fn port_owner<'n>(&self, owner: &'n PortNeighbour<'_>) -> PortOwner<'n> {
        let parent = self.parents.get(owner.parent_index);
        let winner = parent.and_then(|parent| self.by_specificity(parent, &owner.listener.name).first().copied());
        let policy = winner.and_then(|index| self.policies.get(index));
        PortOwner {
            listener: &owner.name,
            socket: policy
                .map(|policy| SocketSettings::of(&policy.spec.value))
                .unwrap_or_default(),
        }
    }

    /// Adds the [`Self::section_policy_of_chain`] to the candidates for a tenant's listener, before the policy on the
    /// whole Gateway.
    fn add_before_gateway_policy(&self, section_policy: usize, candidates: &mut Vec<usize>) {
        let gateway_position = candidates
            .iter()
            .position(|index| self.policies.get(*index).is_some_and(TargetedPolicy::is_on_gateway));
        candidates.insert(gateway_position.unwrap_or(candidates.len()), section_policy);
    }

    /// The first of `candidates` that also covers the other listeners of the filter chain. Each one before it gets a
    /// fault. Also returns why the listener's routes fail closed, if one of those protects them.
    fn first_covering_chain(
        &mut self,
        candidates: &[usize],
        listener: &Listener,
        ports: &SharedPorts<'_>,
        gateway_namespace: &str,
    ) -> (Option<usize>, Option<FailClosedCause>) {
        let mut ignored_protection = None;
        for &index in candidates {
            let Some(policy) = self.policies.get_mut(index) else {
                break;
            };
            let uncovered = policy.uncovered_neighbours(listener, ports);
            if uncovered.is_empty() {
                return (Some(index), ignored_protection);
            }

            let remedy = if policy.is_on_gateway() && policy.attached.section.is_none() {
                "merged Gateways can't have this policy there, so move the listener to its own port"
            } else {
                "attach the policy to the whole Gateway, or move the listener to its own port"
            };
            let message = format!(
                "listener {} shares its port with {}, and Envoy applies the same client settings to all \
                 listeners on a non-TLS port; {remedy}",
                listener.name,
                listener_list(&uncovered)
            );
            let fault = Diagnostic::new(FieldPath::root(), INVALID, message);
            let has_protection = protections(policy.attached.policy).any(|kind| kind.need().is_met_by(listener));
            let is_tenants = !policy.belongs_to_owner(gateway_namespace);
            if has_protection || (is_tenants && tenant::decides_trust(&policy.spec)) {
                let cause = FailClosedCause::because_of(&policy.attached.policy.id, FailClosedScope::Routes, &fault);
                ignored_protection.get_or_insert(cause);
            }
            policy.faults.push(fault);
        }
        (None, ignored_protection)
    }

    /// What the Gateway's owner requires of a listener where a tenant's policy wins: the settings of the first of
    /// `candidates` that is the owner's. If they have a fault, it is added to that policy.
    fn owner_settings(
        &mut self,
        view: &TrackedResources<'_>,
        candidates: &[usize],
        gateway_namespace: &str,
        listener: &IrListener,
    ) -> OwnerSettings {
        for &index in candidates {
            if let Some(policy) = self.policies.get_mut(index)
                && policy.belongs_to_owner(gateway_namespace)
            {
                let settings = OwnerSettings::from_policy(view, policy, listener);
                if let Some((_, fault)) = &settings.fault {
                    policy.faults.push(fault.clone());
                }
                return settings;
            }
        }
        OwnerSettings {
            tls: listener.tls().cloned(),
            ..OwnerSettings::default()
        }
    }

    /// The policy on the Gateway's own listener in a filter chain, if only tenants' listeners share that chain. It
    /// applies to them too: otherwise a tenant could invalidate it by adding a listener.
    fn section_policy_of_chain(
        &mut self,
        parent: &ListenerParent<'_>,
        listener: &Listener,
        ports: &SharedPorts<'_>,
    ) -> Option<usize> {
        if listener.protocol != ProtocolType::Http {
            return None;
        }
        let gateway_listener = ports.plain_http_of_gateway(listener.port, parent.gateway_index)?;
        let index = self.winner_at(self.gateway_above(parent)?, Some(&gateway_listener.name))?;

        let policy = self.policies.get_mut(index)?;
        let covers_chain = policy.uncovered_neighbours(listener, ports).is_empty();
        covers_chain.then_some(index)
    }

    /// The decision for each policy at each target.
    pub(crate) fn decisions(self) -> impl Iterator<Item = PolicyDecision> {
        let overridden: Vec<Vec<&str>> = (0..self.policies.len())
            .map(|index| self.overridden_listeners(index))
            .collect();
        let policies = self.policies.into_iter().zip(overridden);
        policies.map(|(policy, overridden)| policy.into_decision(&overridden))
    }

    /// The listeners under a policy's target where a more specific policy overrides it.
    fn overridden_listeners(&self, index: usize) -> Vec<&'p str> {
        let Some(policy) = self.policies.get(index) else {
            return Vec::new();
        };
        if policy.attached.section.is_some() || self.winner_at(policy.parent, None) != Some(index) {
            return Vec::new();
        }
        let covered = if policy.is_on_gateway() {
            of_gateway(self.parents, policy.parent.gateway_index)
        } else {
            std::slice::from_ref(policy.parent)
        };
        let mut overridden = Vec::new();
        for parent in covered.iter().filter(|parent| parent.is_allowed) {
            for listener in parent.listeners {
                if self.by_specificity(parent, &listener.name).first() != Some(&index) {
                    overridden.push(listener.name.as_str());
                }
            }
        }
        overridden
    }
}
