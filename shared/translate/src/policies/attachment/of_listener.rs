//! Policies on a Gateway, ListenerSet or listener, as inherited by routes that have none of their own.

use std::sync::Arc;

use gateway_api::config::Config;
use gateway_api::raw_object::RawKind;

use crate::engine::view::TrackedResources;
use crate::fleets::fleet::ListenerContext;
use crate::listeners::candidate::GatewayInput;
use crate::listeners::parents::ListenerParent;
use crate::parent::ParentKind;
use crate::policies::attachment::applied::{InheritedPolicy, KINDS, has_cluster_settings};
use crate::policies::attachment::apply::apply;
use crate::policies::attachment::attached::{AttachedPolicy, attachment_fault, winner};
use crate::policies::attachment::decision::PolicyDecision;
use crate::policies::attachment::deprecated;
use crate::policies::attachment::source::PolicyContext;
use crate::policies::security;

/// The route-level policies attached to one Gateway or ListenerSet.
#[derive(Debug)]
pub(crate) struct ListenerPolicies<'p, 'a> {
    pub(crate) parent: &'p ListenerParent<'a>,
    /// The winning policies, each with its section.
    inherited: Vec<(Option<&'a str>, InheritedPolicy)>,
}

impl<'p, 'a> ListenerPolicies<'p, 'a> {
    /// Translates them for the Gateway that they, or their ListenerSet, are attached to.
    pub(crate) fn new(view: &TrackedResources<'_>, parent: &'p ListenerParent<'a>, input: &GatewayInput<'_>) -> Self {
        let attached = &parent.attached;
        let is_winner = |it: &&AttachedPolicy<'_>| {
            let kind = it.policy.id.kind;
            KINDS.contains(&kind) && winner(attached, kind, it.section).is_some_and(|first| first.id == it.policy.id)
        };
        let above = attached.iter().filter(is_winner).map(|it| {
            // A policy for one TLS, TCP or UDP listener has no HTTP route that could enforce its authentication.
            let is_layer4 = it.section.is_some_and(|section| parent.is_layer4_listener(section))
                && security::protects_requests(it.policy);
            let place = PolicyContext {
                gateway: Some(input.gateway),
                envoy_proxy: input.envoy_proxy,
                is_layer4,
            };
            let applied = Arc::new(apply(view, place, it.policy, None));
            (
                it.section,
                InheritedPolicy {
                    policy: Arc::clone(it.policy),
                    applied,
                },
            )
        });
        Self {
            parent,
            inherited: above.collect(),
        }
    }

    /// The policies that the routes of `listener` inherit. For each kind: the policy on the listener, else the one on
    /// its whole parent, else (for a ListenerSet) the one on the whole Gateway.
    pub(crate) fn inherited(&self, listener: &str, gateway: Option<&Self>) -> Vec<InheritedPolicy> {
        let one = |kind: RawKind| {
            let at = |place: &Self, section: Option<&str>| {
                place
                    .inherited
                    .iter()
                    .find(|(there, above)| *there == section && above.policy.id.kind == kind)
                    .cloned()
            };
            let found = at(self, Some(listener))
                .or_else(|| at(self, None))
                .or_else(|| at(gateway?, None));
            found.map(|(_, above)| above)
        };
        KINDS.into_iter().filter_map(one).collect()
    }

    /// The BackendTrafficPolicy on the Gateway as a whole.
    pub(crate) fn traffic(&self) -> Option<InheritedPolicy> {
        let mut whole = self
            .inherited
            .iter()
            .filter(|(place, _)| place.is_none())
            .map(|(_, above)| above);
        whole
            .find(|above| above.policy.id.kind == RawKind::BackendTrafficPolicy)
            .cloned()
    }

    /// Whether a policy on `listener`, or on its ListenerSet, has cluster settings, so that its clusters differ from
    /// the Gateway-wide ones.
    pub(crate) fn has_cluster_settings_for(&self, listener: &str, config: &Config) -> bool {
        let of_set = self.parent.name.kind == ParentKind::ListenerSet;
        let on = |kind: RawKind| {
            let own = winner(&self.parent.attached, kind, Some(listener));
            own.or_else(|| winner(&self.parent.attached, kind, None).filter(|_| of_set))
        };
        on(RawKind::BackendTrafficPolicy).is_some_and(|policy| has_cluster_settings(policy))
            || !config.http1_for_clients_only
                && on(RawKind::ClientTrafficPolicy).is_some_and(|policy| policy.spec.get("http1").is_some())
    }

    /// The decision for each policy at its target, given the Gateway's listeners. Overrides by route policies are added
    /// later, when the status is built.
    pub(crate) fn decisions(&self, listeners: &[ListenerContext]) -> impl Iterator<Item = PolicyDecision> {
        let ListenerParent {
            name: parent, attached, ..
        } = self.parent;
        let of_routes = attached
            .iter()
            .enumerate()
            .filter(|(_, it)| KINDS.contains(&it.policy.id.kind));
        of_routes.map(move |(index, AttachedPolicy { policy, section })| {
            let mut decision = PolicyDecision::accepted(policy.id.clone(), parent.ancestor(*section));
            match attachment_fault(
                attached,
                index,
                |section| self.parent.has_listener(section),
                &parent.to_string(),
            ) {
                Some(refusal) => decision.faults.push(refusal),
                None => {
                    decision.warnings = deprecated::warnings(policy);
                    let own = self
                        .inherited
                        .iter()
                        .find(|(place, above)| place == section && above.policy.id == policy.id);
                    if let Some((_, InheritedPolicy { applied, .. })) = own {
                        let covers = |it: &&ListenerContext| {
                            let own = it.parent == *parent;
                            it.ready
                                && match section {
                                    Some(section) => own && *section == it.listener.name,
                                    None => own || parent.kind == ParentKind::Gateway,
                                }
                        };
                        decision.faults.clone_from(&applied.faults);
                        decision.faults.extend(
                            listeners
                                .iter()
                                .filter(covers)
                                .find_map(|it| applied.fault_at(&it.geo_ip)),
                        );
                    }
                }
            }
            decision
        })
    }
}
