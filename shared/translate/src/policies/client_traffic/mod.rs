//! ClientTrafficPolicy: a listener's settings for clients. The policy on the listener wins, else the one on its
//! ListenerSet, else the one on the whole Gateway; among policies with the same target, the oldest. A policy from
//! another namespace than the Gateway's can't weaken what the Gateway's owner requires.

mod connection;
pub(crate) mod default_host;
mod header_mutation;
mod headers;
mod http3;
mod requests;
mod tenant;
mod tls;

use gateway_api::client_traffic_policy::ClientTrafficPolicySpec;
use gateway_api::diagnostic::{Diagnostic, FieldPath};
use gateway_api::envoy_proxy::envoy_version::EnvoyVersion;
use gateway_api::gateway_api::gateway::listener::{Listener, ProtocolType};
use gateway_api::kubernetes::metadata::Object;
use gateway_api::raw_object::{RawId, RawKind};
use gateway_ir::tls::TlsConfig;

use super::enforcement::{FailClosedCause, FailClosedScope};
use crate::engine::view::TrackedResources;
use crate::listeners::candidate::GatewayInput;
use crate::listeners::ir_listener::IrListener;
use crate::listeners::parents::ListenerParent;
use crate::parent::{Parent, ParentKind};
use crate::policies::attachment::attached::{AttachedPolicy, attachment_fault};
use crate::policies::attachment::decision::PolicyDecision;
use crate::policies::attachment::deprecated;
use crate::policies::attachment::spec::{INVALID, ParsedSpec};

/// The ClientTrafficPolicies of a fleet, and the faults and warnings collected while its listeners are built.
#[derive(Debug)]
pub(crate) struct ClientTraffic<'p, 'a> {
    parents: &'p [ListenerParent<'a>],
    policies: Vec<TargetedPolicy<'p, 'a>>,
}

/// A policy at one target.
#[derive(Debug)]
struct TargetedPolicy<'p, 'a> {
    parent: &'p ListenerParent<'a>,
    /// Its index among all policies attached to the parent.
    index: usize,
    attached: &'p AttachedPolicy<'a>,
    spec: ParsedSpec<ClientTrafficPolicySpec>,
    /// Its faults at the listeners it applies to.
    faults: Vec<Diagnostic>,
    /// Its settings that don't apply as written at those listeners.
    warnings: Vec<Diagnostic>,
    /// The IR names of the listeners whose default host for HTTP/1.0 comes from their routes.
    default_host_from_routes: Vec<String>,
}

/// A ready listener, as the listeners with the same port number see it.
#[derive(Debug)]
pub(crate) struct PortNeighbour<'p> {
    /// Its name in the IR.
    pub(crate) name: String,
    /// Its Gateway or ListenerSet.
    pub(crate) parent: &'p Parent,
    /// Its spec.
    pub(crate) listener: &'p Listener,
    /// Whether it belongs to the same Gateway.
    pub(crate) same_gateway: bool,
    /// Whether it is in another namespace than its Gateway.
    pub(crate) is_tenant: bool,
}

/// The listener that a policy is applied to.
struct Placement<'n> {
    listener: &'n str,
    /// The other listeners with its port number.
    neighbours: &'n [PortNeighbour<'n>],
    /// What the Gateway's owner requires, if the policy is a tenant's.
    owner: Option<OwnerSettings>,
}

/// The owner's settings for a listener where a tenant's policy wins.
#[derive(Default)]
struct OwnerSettings {
    /// The spec of the policy that would apply without the tenant's.
    spec: ClientTrafficPolicySpec,
    /// The listener's TLS with that policy and `spec.tls.frontend`.
    tls: Option<TlsConfig>,
    /// That policy and its fault, if its TLS settings can't be enforced.
    fault: Option<(RawId, Diagnostic)>,
}

impl<'p, 'a> ClientTraffic<'p, 'a> {
    /// Reads the policies on `parents`.
    pub(crate) fn new(parents: &'p [ListenerParent<'a>]) -> Self {
        let of_parent = |parent: &'p ListenerParent<'a>| {
            let attached = parent.attached.iter().enumerate();
            let own = attached.filter(|(_, it)| it.policy.id.kind == RawKind::ClientTrafficPolicy);
            own.map(move |(index, attached)| TargetedPolicy {
                parent,
                index,
                attached,
                spec: ParsedSpec::of(attached.policy),
                faults: Vec::new(),
                warnings: Vec::new(),
                default_host_from_routes: Vec::new(),
            })
        };
        Self {
            parents,
            policies: parents.iter().flat_map(of_parent).collect(),
        }
    }

    /// Whether the fleet has no such policy.
    pub(crate) const fn is_empty(&self) -> bool {
        self.policies.is_empty()
    }

    /// The index of the winning (oldest) policy at a target.
    fn winner_at(&self, parent: &ListenerParent<'_>, section: Option<&str>) -> Option<usize> {
        let is_there = |it: &TargetedPolicy<'_, '_>| it.attached.section == section && it.parent.name == parent.name;
        self.policies.iter().position(is_there)
    }

    /// The candidate policies for a listener, most specific first and at most one per target.
    fn by_specificity(&self, parent: &ListenerParent<'_>, listener: &str) -> Vec<usize> {
        let is_gateway = |it: &&ListenerParent<'_>| {
            it.name.kind == ParentKind::Gateway && it.gateway_index == parent.gateway_index && it.name != parent.name
        };
        let of_gateway = self
            .parents
            .iter()
            .find(is_gateway)
            .and_then(|gateway| self.winner_at(gateway, None));
        [
            self.winner_at(parent, Some(listener)),
            self.winner_at(parent, None),
            of_gateway,
        ]
        .into_iter()
        .flatten()
        .collect()
    }

    /// Applies the winning policy for `listener` to its IR listener. `neighbours` are the other listeners with its port
    /// number. Returns why its routes fail closed if the policy can't be enforced as written.
    pub(crate) fn apply_to(
        &mut self,
        view: &TrackedResources<'_>,
        input: &GatewayInput<'_>,
        parent: &Parent,
        listener: &Listener,
        neighbours: &[PortNeighbour<'_>],
        ir_listener: &mut IrListener,
    ) -> Option<FailClosedCause> {
        let conventions = || view.conventions(Some(input.gateway), input.envoy_proxy);
        if let IrListener::Http(ir_listener) = ir_listener {
            // Only where the header is the default does the listener depend on the version of its proxies.
            ir_listener.retry_after = view.conventions(None, None).retry_after && conventions().retry_after;
        }
        let parent = self.parents.iter().find(|it| it.name == *parent)?;
        let namespace = input.gateway.key().namespace;
        let is_plain = |it: &Listener| it.protocol == ProtocolType::Http;
        // Envoy can't distinguish the clients of plain HTTP listeners, so they share a filter chain.
        let chain: Vec<&PortNeighbour<'_>> = neighbours
            .iter()
            .filter(|it| is_plain(listener) && is_plain(it.listener))
            .collect();
        let listener = listener.name.as_str();
        let mut candidates = self.by_specificity(parent, listener);
        if parent.name.key.namespace != namespace
            && let Some(index) = self.section_policy_of_chain(&chain)
        {
            let is_on_gateway = |it: &usize| {
                self.policies
                    .get(*it)
                    .is_some_and(|it| it.parent.name.kind == ParentKind::Gateway)
            };
            candidates.insert(
                candidates.iter().position(is_on_gateway).unwrap_or(candidates.len()),
                index,
            );
        }
        let is_owners = |it: &TargetedPolicy<'_, '_>| {
            it.parent.name.kind == ParentKind::Gateway || it.attached.policy.id.key.namespace == namespace
        };
        let of_owner = candidates
            .iter()
            .copied()
            .find(|it| self.policies.get(*it).is_some_and(is_owners));
        for index in candidates {
            let policy = self.policies.get(index)?;
            let others: Vec<&str> = chain
                .iter()
                .filter(|it| !policy.covers(it))
                .map(|other| other.name.as_str())
                .collect();
            if others.is_empty() {
                let owner = (!is_owners(policy))
                    .then(|| OwnerSettings::new(view, of_owner.and_then(|it| self.policies.get(it)), ir_listener));
                if let Some((_, fault)) = owner.as_ref().and_then(|it| it.fault.as_ref()) {
                    add_new(&mut self.policies.get_mut(of_owner?)?.faults, vec![fault.clone()]);
                }
                let placement = Placement {
                    listener,
                    neighbours,
                    owner,
                };
                return self
                    .policies
                    .get_mut(index)?
                    .apply_to(view, || conventions().envoy, &placement, ir_listener);
            }
            let message = format!(
                "listener {listener} shares its port with {}, and Envoy applies the same client settings to all \
                 listeners on a non-TLS port; attach the policy to the whole Gateway, or move the listener to its \
                 own port",
                others.join(", ")
            );
            self.policies
                .get_mut(index)?
                .faults
                .push(Diagnostic::new(FieldPath::root(), INVALID, message));
        }
        None
    }

    /// The policy on the Gateway's own listener in a filter chain, if only tenants' listeners share that chain. It
    /// applies to them too: otherwise a tenant could invalidate it by adding a listener.
    fn section_policy_of_chain(&self, chain: &[&PortNeighbour<'_>]) -> Option<usize> {
        let own = chain
            .iter()
            .find(|it| it.same_gateway && it.parent.kind == ParentKind::Gateway)?;
        let gateway = self.parents.iter().find(|it| it.name == *own.parent)?;
        let index = self.winner_at(gateway, Some(&own.listener.name))?;
        let policy = self.policies.get(index)?;
        chain.iter().all(|it| policy.covers(it)).then_some(index)
    }

    /// The decision for each policy at each target.
    pub(crate) fn decisions(self) -> impl Iterator<Item = PolicyDecision> {
        let overridden: Vec<Vec<&str>> = (0..self.policies.len())
            .map(|index| self.overridden_listeners(index))
            .collect();
        self.policies.into_iter().zip(overridden).map(|(policy, overridden)| {
            let TargetedPolicy {
                parent,
                index,
                attached: AttachedPolicy { policy, section },
                spec: _,
                faults,
                warnings,
                default_host_from_routes,
            } = policy;
            let mut decision = PolicyDecision::accepted(policy.id.clone(), parent.name.ancestor(*section));
            let is_there = |section: &str| parent.has_listener(section);
            if let Some(refusal) = attachment_fault(&parent.attached, index, is_there, &parent.name.to_string()) {
                decision.faults.push(refusal);
            } else {
                decision.faults = faults;
                decision.default_host_from_routes = default_host_from_routes;
                decision.warnings = warnings.into_iter().chain(deprecated::warnings(policy)).collect();
                decision.overridden = (!overridden.is_empty())
                    .then(|| format!("listeners {} have their own policies", overridden.join(", ")));
            }
            decision
        })
    }

    /// The listeners under a policy's target where a more specific policy overrides it.
    fn overridden_listeners(&self, index: usize) -> Vec<&'p str> {
        let Some(policy) = self.policies.get(index) else {
            return Vec::new();
        };
        if policy.attached.section.is_some() || self.winner_at(policy.parent, None) != Some(index) {
            return Vec::new();
        }
        let is_below = |it: &&'p ListenerParent<'a>| {
            let of_gateway = policy.parent.name.kind == ParentKind::Gateway;
            it.is_allowed
                && (it.name == policy.parent.name || of_gateway && it.gateway_index == policy.parent.gateway_index)
        };
        let listeners = self.parents.iter().filter(is_below).flat_map(|parent| {
            let listeners: &'p [_] = parent.listeners;
            listeners.iter().map(move |listener| (parent, listener.name.as_str()))
        });
        let has_closer = |(parent, listener): &(&ListenerParent<'_>, &str)| {
            self.by_specificity(parent, listener).first() != Some(&index)
        };
        listeners.filter(has_closer).map(|(_, listener)| listener).collect()
    }
}

impl OwnerSettings {
    /// The settings that `listener` would get from the owner's `policy`.
    fn new(view: &TrackedResources<'_>, policy: Option<&TargetedPolicy<'_, '_>>, listener: &IrListener) -> Self {
        let mut tls = listener.tls().cloned();
        let Some(policy) = policy else {
            return Self { tls, ..Self::default() };
        };
        let id = &policy.attached.policy.id;
        let spec = policy.spec.value.clone();
        let mut faults = Vec::new();
        if let Some(tls) = &mut tls {
            // A policy that can't be read may have been meant to restrict TLS.
            faults.clone_from(&policy.spec.faults);
            tls::apply(view, &id.key, spec.tls.as_ref(), tls, &mut faults);
        }
        Self {
            spec,
            tls,
            fault: faults.into_iter().next().map(|fault| (id.clone(), fault)),
        }
    }
}

impl TargetedPolicy<'_, '_> {
    /// Whether it also applies to the listener `other`, which shares the filter chain.
    fn covers(&self, other: &PortNeighbour<'_>) -> bool {
        let is_own = *other.parent == self.parent.name;
        match (self.parent.name.kind, self.attached.section) {
            (ParentKind::Gateway, None) => other.same_gateway,
            (ParentKind::Gateway, Some(section)) => {
                other.same_gateway && other.is_tenant || is_own && other.listener.name == section
            }
            (ParentKind::ListenerSet, section) => section.is_none() && is_own,
        }
    }

    /// Applies it to the IR listener built for a listener.
    fn apply_to(
        &mut self,
        view: &TrackedResources<'_>,
        envoy: impl Fn() -> EnvoyVersion,
        placement: &Placement<'_>,
        ir_listener: &mut IrListener,
    ) -> Option<FailClosedCause> {
        let Placement {
            listener,
            neighbours,
            owner,
        } = placement;
        let policy = self.attached.policy;
        let mut faults = self.spec.faults.clone();
        let mut warnings = Vec::new();
        let spec = &self.spec.value;
        let mut common = connection::connection_settings(spec, &mut faults);
        let tls = match ir_listener {
            IrListener::Http(ir_listener) => {
                requests::apply(spec, common.connection.as_ref(), ir_listener, &mut faults);
                if default_host::is_from_routes(ir_listener) {
                    self.default_host_from_routes.push(ir_listener.core.name.clone());
                }
                if let Some(settings) = &spec.headers {
                    warnings.extend(headers::apply(settings, &envoy, ir_listener, &mut faults));
                    warnings.extend(headers::http2_field_limit_warning(ir_listener));
                }
                &mut ir_listener.tls
            }
            IrListener::Tcp(ir_listener) => &mut ir_listener.tls,
            IrListener::Udp(_) => return None,
        };
        if let Some(config) = tls {
            let settings = spec.tls.as_ref();
            let frontend = (owner.is_none() && config.client_validation_enabled).then(|| config.clone());
            tls::apply(view, &policy.id.key, settings, config, &mut faults);
            if let Some(frontend) = frontend.filter(|_| faults.is_empty()) {
                warnings.extend(tenant::replaced_client_validation(listener, &frontend, config));
            }
            if let Some(OwnerSettings {
                spec: required,
                tls: Some(owned),
                fault,
            }) = owner
            {
                tenant::keep_client_validation(listener, owned, settings, config, (&mut faults, &mut warnings));
                if let Some(required) = required.tls.as_ref().filter(|_| fault.is_none()) {
                    tenant::keep_tls_restrictions(listener, required, settings, config, &mut warnings);
                }
            }
        }
        let is_udp = |it: &&PortNeighbour<'_>| it.listener.protocol == ProtocolType::Udp;
        if let Some(owner) = owner
            && let Some(other) = neighbours.iter().find(|it| !it.is_tenant && !is_udp(it))
        {
            let required = connection::connection_settings(&owner.spec, &mut Vec::new());
            tenant::keep_socket(&other.name, &required, &mut common, &mut warnings);
        }
        if let (Some(settings), IrListener::Http(ir_listener)) = (&spec.http3, &mut *ir_listener)
            && let Some(tls) = &ir_listener.tls
        {
            let udp_listener = neighbours.iter().find(is_udp).map(|it| it.name.as_str());
            match http3::obstacle(listener, tls, udp_listener, &envoy) {
                Some(warning) => warnings.push(warning),
                None => ir_listener.http3 = Some(requests::http3(settings, &mut faults)),
            }
        }
        if faults.is_empty() {
            common.apply_to(ir_listener);
        }
        let of_owner = owner
            .as_ref()
            .and_then(|owner| owner.fault.as_ref())
            .map(|(id, fault)| (id, fault));
        let cause = faults.first().map(|fault| (&policy.id, fault)).or(of_owner);
        let cause = cause.map(|(id, fault)| FailClosedCause::because_of(id, FailClosedScope::Routes, fault));
        add_new(&mut self.faults, faults);
        add_new(&mut self.warnings, warnings);
        cause
    }
}

/// Adds the diagnostics that no other listener has reported yet.
fn add_new(known: &mut Vec<Diagnostic>, found: Vec<Diagnostic>) {
    for diagnostic in found {
        if !known.contains(&diagnostic) {
            known.push(diagnostic);
        }
    }
}
