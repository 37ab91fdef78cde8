//! ClientTrafficPolicy: a listener's settings for clients. The policy on the listener wins, else the one on its
//! ListenerSet, else the one on the whole Gateway; among policies with the same target, the oldest.

mod connection;
pub(crate) mod default_host;
mod header_mutation;
mod headers;
mod requests;
mod tls;

use gateway_api::client_traffic_policy::ClientTrafficPolicySpec;
use gateway_api::diagnostic::{Diagnostic, FieldPath};
use gateway_api::envoy_proxy::envoy_version::EnvoyVersion;
use gateway_api::raw_object::RawKind;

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
    /// The warning that the proxies are too old for `Retry-After`.
    without_retry_after: Option<Diagnostic>,
    /// The listeners where HTTP/3 is left out because of it.
    without_http3: Vec<&'p str>,
    /// The IR names of the listeners whose default host for HTTP/1.0 comes from their routes.
    default_host_from_routes: Vec<String>,
}

/// Another listener on the same port without TLS, whose clients Envoy can't distinguish.
#[derive(Debug)]
pub(crate) struct PortNeighbour<'p> {
    /// Its name in the IR.
    pub(crate) name: String,
    /// Its Gateway or ListenerSet.
    pub(crate) parent: &'p Parent,
    /// Whether it belongs to the same Gateway.
    pub(crate) same_gateway: bool,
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
                without_retry_after: None,
                without_http3: Vec::new(),
                default_host_from_routes: Vec::new(),
            })
        };
        Self { parents, policies: parents.iter().flat_map(of_parent).collect() }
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
        let of_gateway = self.parents.iter().find(is_gateway).and_then(|gateway| self.winner_at(gateway, None));
        [self.winner_at(parent, Some(listener)), self.winner_at(parent, None), of_gateway]
            .into_iter()
            .flatten()
            .collect()
    }

    /// Applies the winning policy for `listener` to its IR listener. Returns why its routes fail closed if the
    /// policy can't be enforced as written.
    pub(crate) fn apply_to(
        &mut self,
        view: &TrackedResources<'_>,
        input: &GatewayInput<'_>,
        parent: &Parent,
        listener: &'p str,
        neighbours: &[PortNeighbour<'_>],
        ir_listener: &mut IrListener,
    ) -> Option<FailClosedCause> {
        let conventions = || view.conventions(Some(input.gateway), input.envoy_proxy);
        if let IrListener::Http(ir_listener) = ir_listener {
            // Only where the header is the default does the listener depend on the version of its proxies.
            ir_listener.retry_after = view.conventions(None, None).retry_after && conventions().retry_after;
        }
        let parent = self.parents.iter().find(|it| it.name == *parent)?;
        for index in self.by_specificity(parent, listener) {
            let policy = self.policies.get_mut(index)?;
            let others: Vec<&str> =
                neighbours.iter().filter(|it| !policy.covers(it)).map(|other| other.name.as_str()).collect();
            if others.is_empty() {
                return policy.apply_to(view, || conventions().envoy, listener, ir_listener);
            }
            let message = format!(
                "listener {listener} shares its port with {}, and Envoy applies the same client settings to all \
                 listeners on a non-TLS port; attach the policy to the whole Gateway, or move the listener to its \
                 own port",
                others.join(", ")
            );
            policy.faults.push(Diagnostic::new(FieldPath::root(), INVALID, message));
        }
        None
    }

    /// The decision for each policy at each target.
    pub(crate) fn decisions(self) -> impl Iterator<Item = PolicyDecision> {
        let overridden: Vec<Vec<&str>> =
            (0..self.policies.len()).map(|index| self.overridden_listeners(index)).collect();
        self.policies.into_iter().zip(overridden).map(|(policy, overridden)| {
            let TargetedPolicy {
                parent,
                index,
                attached: AttachedPolicy { policy, section },
                spec: _,
                faults,
                without_retry_after,
                without_http3,
                default_host_from_routes,
            } = policy;
            let mut decision = PolicyDecision::accepted(policy.id.clone(), parent.name.ancestor(*section));
            let is_there = |section: &str| parent.has_listener(section);
            if let Some(refusal) = attachment_fault(&parent.attached, index, is_there, &parent.name.to_string()) {
                decision.faults.push(refusal);
            } else {
                decision.faults = faults;
                decision.default_host_from_routes = default_host_from_routes;
                decision.warnings = http3_disabled_warning(&without_http3)
                    .into_iter()
                    .chain(without_retry_after)
                    .chain(deprecated::warnings(policy))
                    .collect();
                decision.overridden = (!overridden.is_empty())
                    .then(|| format!("listeners {} have their own policies", overridden.join(", ")));
            }
            decision
        })
    }

    /// The listeners under a policy's target where a more specific policy overrides it.
    fn overridden_listeners(&self, index: usize) -> Vec<&'p str> {
        let Some(policy) = self.policies.get(index) else { return Vec::new() };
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

impl<'p> TargetedPolicy<'p, '_> {
    /// Whether it also applies to the listener `other`.
    fn covers(&self, other: &PortNeighbour<'_>) -> bool {
        self.attached.section.is_none()
            && match self.parent.name.kind {
                ParentKind::Gateway => other.same_gateway,
                ParentKind::ListenerSet => *other.parent == self.parent.name,
            }
    }

    /// Applies it to the IR listener built for `listener`.
    fn apply_to(
        &mut self,
        view: &TrackedResources<'_>,
        envoy: impl Fn() -> EnvoyVersion,
        listener: &'p str,
        ir_listener: &mut IrListener,
    ) -> Option<FailClosedCause> {
        let policy = self.attached.policy;
        let mut faults = self.spec.faults.clone();
        let spec = &self.spec.value;
        let common = connection::connection_settings(spec, &mut faults);
        let tls = match ir_listener {
            IrListener::Http(ir_listener) => {
                requests::apply(spec, common.connection.as_ref(), ir_listener, &mut faults);
                if default_host::is_from_routes(ir_listener) {
                    self.default_host_from_routes.push(ir_listener.core.name.clone());
                }
                if let Some(warning) =
                    spec.headers.as_ref().and_then(|it| headers::apply(it, envoy, ir_listener, &mut faults))
                {
                    self.without_retry_after = Some(warning);
                }
                let validates = spec.tls.as_ref().is_some_and(|tls| tls.client_validation.is_some());
                if let Some(http3) = &spec.http3
                    && ir_listener.tls.is_some()
                {
                    if validates {
                        // Envoy can't validate client certificates over QUIC.
                        self.without_http3.push(listener);
                    } else {
                        ir_listener.http3 = Some(requests::http3(http3, &mut faults));
                    }
                }
                &mut ir_listener.tls
            }
            IrListener::Tcp(ir_listener) => &mut ir_listener.tls,
            IrListener::Udp(_) => return None,
        };
        if let Some(parameters) = tls {
            tls::apply(view, &policy.id.key, spec.tls.as_ref(), parameters, &mut faults);
        }
        if faults.is_empty() {
            common.apply_to(ir_listener);
        }
        let first = faults.first()?;
        let closing = FailClosedCause::because_of(&policy.id, FailClosedScope::Routes, first);
        for fault in faults {
            if !self.faults.contains(&fault) {
                self.faults.push(fault);
            }
        }
        Some(closing)
    }
}

/// The warning for listeners where HTTP/3 is left out.
fn http3_disabled_warning(without_http3: &[&str]) -> Option<Diagnostic> {
    let message = format!(
        "HTTP/3 is disabled on {}: Envoy can't validate client certificates over QUIC",
        without_http3.join(", ")
    );
    let warning = Diagnostic::new(FieldPath::field("http3"), "UnsupportedHTTP3ClientValidation", message);
    (!without_http3.is_empty()).then_some(warning)
}
