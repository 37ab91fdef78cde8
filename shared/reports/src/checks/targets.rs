//! Settings that have no effect on the listeners or Routes that they are set for.

use std::collections::BTreeSet;

use gateway_api::gateway_api::gateway::listener::ProtocolType;
use gateway_api::gateway_api::gateway::tls::FrontendValidationModeType;
use gateway_api::kubernetes::metadata::{Object as _, ObjectKey};
use gateway_api::raw_object::{PolicyTarget, RawKind, RawObject, TargetKind};
use gateway_findings::catalogue::{NO_EFFECT_ON_TARGET, PROTECTION_SKIPS_LISTENER};
use gateway_findings::fix::proposal::ProposedFix;
use gateway_findings::problem::Problem;
use gateway_findings::report::ReportedObject;
use gateway_findings::words::list;
use gateway_ir::protection::{ProtectionStrength, TargetRequirement, client_validation, may_be_open};
use gateway_ir::route::http::HttpRoute;
use gateway_ir::security::authorization::Authorization;
use gateway_translate::decision::RouteKind;
use gateway_translate::engine::policy_index::Decider;
use gateway_translate::fleets::fleet::{GatewayContext, ListenerContext};
use gateway_translate::parent::Parent;
use gateway_translate::policies::placement::protections;
use gateway_translate::status::places::PolicyAncestors;

use super::bypass::https_redirect::is_acme_challenge;
use crate::facts::{ExplainContext, value_at};
use crate::subjects::effective_policies::ids_covering_listener;

/// The most listeners that a message names.
const MAX_NAMED: usize = 3;

/// The fields of each kind of policy that need something of their target. Protections have their own table.
const SETTINGS: &[(RawKind, TargetRequirement, &[&str])] = &[
    (
        RawKind::BackendTrafficPolicy,
        TargetRequirement::Requests,
        &[
            "admissionControl",
            "bandwidthLimit",
            "compression",
            "compressor",
            "faultInjection",
            "http1",
            "http2",
            "http3",
            "httpUpgrade",
            "rateLimit",
            "requestBuffer",
            "responseOverride",
            "retry",
            "timeout.http.requestTimeout",
            "useClientProtocol",
        ],
    ),
    (
        RawKind::BackendTrafficPolicy,
        TargetRequirement::TcpConnections,
        &[
            "circuitBreaker",
            "connection",
            "healthCheck",
            "proxyProtocol",
            "tcpKeepalive",
            "timeout.tcp",
        ],
    ),
    (
        RawKind::ClientTrafficPolicy,
        TargetRequirement::Requests,
        &[
            "clientIPDetection",
            "grpc",
            "headers",
            "healthCheck",
            "http1",
            "http2",
            "path",
            "scheme",
            "timeout.http",
        ],
    ),
    (
        RawKind::ClientTrafficPolicy,
        TargetRequirement::TerminatedTls,
        &["http3", "tls"],
    ),
    (
        RawKind::ClientTrafficPolicy,
        TargetRequirement::TcpConnections,
        &[
            "connection",
            "enableProxyProtocol",
            "proxyProtocol",
            "tcpKeepalive",
            "timeout.tcp",
        ],
    ),
    (RawKind::SecurityPolicy, TargetRequirement::Requests, &["cors"]),
];

/// What a policy is attached to.
#[derive(Default)]
pub(crate) struct PolicyTargets<'c> {
    pub(crate) listeners: Vec<(&'c GatewayContext, &'c ListenerContext)>,
    /// The kinds of its other targets.
    pub(crate) others: BTreeSet<TargetKind>,
}

impl<'c> PolicyTargets<'c> {
    pub(crate) fn of(context: &ExplainContext<'c>, policy: &RawObject) -> Self {
        let ancestors = PolicyAncestors {
            resources: &context.outcome.resources,
            translation: &context.outcome.translation,
        };
        let mut targets = Self::default();
        for target in &policy.targets {
            let (PolicyTarget::Named { kind, .. } | PolicyTarget::Selected { kind, .. }) = target;
            match target {
                _ if !matches!(kind, TargetKind::Gateway | TargetKind::ListenerSet) => {
                    targets.others.insert(*kind);
                }
                PolicyTarget::Named { name, section, .. } => {
                    let key = ObjectKey::new(&policy.id.key.namespace, name);
                    targets.add_listeners(context, *kind, key, section.as_deref());
                }
                PolicyTarget::Selected { .. } => {
                    for key in ancestors.selected(policy, *kind) {
                        targets.add_listeners(context, *kind, key, None);
                    }
                }
            }
        }
        targets
    }

    /// Adds the listeners that a policy on a Gateway or ListenerSet, or on its listener `section`, covers.
    fn add_listeners(&mut self, context: &ExplainContext<'c>, kind: TargetKind, key: ObjectKey, section: Option<&str>) {
        let (gateway, parent) = if kind == TargetKind::Gateway {
            (Some(key.clone()), Parent::gateway(key))
        } else {
            let set = context.outcome.resources.listener_sets().get(&key);
            (set.and_then(|set| set.gateway()), Parent::listener_set(key))
        };
        let Some(gateway) = gateway.and_then(|gateway| context.gateway(&gateway)) else {
            return;
        };
        let listeners = match (kind, section) {
            (TargetKind::Gateway, None) => &gateway.listeners,
            _ => context.listeners_of(gateway, &parent),
        };
        for listener in listeners {
            if section.is_none_or(|section| section == listener.listener.name) {
                self.listeners.push((gateway, listener));
            }
        }
    }

    /// Whether there are targets, and none meets `need`.
    fn all_lack(&self, need: TargetRequirement) -> bool {
        let lacks = |kind: &TargetKind| match kind {
            TargetKind::TcpRoute | TargetKind::TlsRoute => need == TargetRequirement::Requests,
            TargetKind::UdpRoute => true,
            _ => false,
        };
        !(self.listeners.is_empty() && self.others.is_empty())
            && self.others.iter().all(lacks)
            && !self
                .listeners
                .iter()
                .any(|(_, listener)| need.is_met_by(&listener.listener))
    }
}

/// A problem for each setting of `policy` that none of its targets can use, and for each protection that only some can.
pub(super) fn problems(context: &ExplainContext<'_>, subject: &ReportedObject, policy: &RawObject) -> Vec<Problem> {
    let targets = PolicyTargets::of(context, policy);
    let mut problems = Vec::new();
    for &(kind, need, fields) in SETTINGS {
        if kind == policy.id.kind && targets.all_lack(need) {
            for field in fields.iter().filter(|field| value_at(&policy.spec, field).is_some()) {
                problems.push(no_effect_problem(subject, field, need));
            }
        }
    }

    if policy.id.kind == RawKind::BackendTlsPolicy {
        // The Gateway API limits it to TCP, so it closes no UDPRoute.
        let mut users = context.outcome.translation.policies.deciders_of(&policy.id).peekable();
        if users.peek().is_some() && users.all(|user| matches!(user, Decider::Route(id) if id.kind == RouteKind::Udp)) {
            problems.push(no_effect_problem(
                subject,
                "validation",
                TargetRequirement::TcpConnections,
            ));
        }
        return problems;
    }
    for kind in protections(policy) {
        let path = format!("spec.{}", kind.field());
        let is_reported = |problem: &Problem| problem.path.as_ref().is_some_and(|known| path.starts_with(known));
        if problems.iter().any(is_reported) {
            continue;
        }
        if targets.all_lack(kind.need()) {
            problems.push(no_effect_problem(subject, kind.field(), kind.need()));
            continue;
        }
        let skipped = targets.listeners.iter().filter(|(gateway, listener)| {
            !kind.need().is_met_by(&listener.listener)
                && forwards_unchecked(context, gateway, listener)
                && ids_covering_listener(context, gateway, listener, policy.id.kind).first() == Some(&policy.id)
        });
        let skipped = skipped.map(|(_, listener)| *listener);
        problems.extend(skipping_problem(
            context,
            subject,
            &path,
            kind.need().ability(),
            skipped,
        ));
    }
    problems
}

/// The problem for the TLS listeners of `gateway` to which its `spec.tls.frontend` doesn't apply.
pub(crate) fn frontend_problem(context: &ExplainContext<'_>, gateway: &GatewayContext) -> Option<Problem> {
    let frontend = gateway.gateway.spec.tls.as_ref()?.frontend.as_ref()?;
    let skipped = gateway.listeners.iter().filter(|listener| {
        let of_port = frontend
            .per_port
            .iter()
            .rfind(|entry| entry.port == listener.listener.port);
        let validation = of_port
            .map_or(&frontend.default, |entry| &entry.tls)
            .validation
            .as_ref();
        let tls = context.terminated_tls(&gateway.ir_key, &listener.ir_name);
        listener.listener.protocol != ProtocolType::Https
            && validation
                .is_some_and(|settings| settings.mode != Some(FrontendValidationModeType::AllowInsecureFallback))
            && client_validation(tls).is_none()
            && forwards_unchecked(context, gateway, listener)
    });
    let subject = context.subject("Gateway", &gateway.gateway.key());
    skipping_problem(
        context,
        &subject,
        "spec.tls.frontend",
        "has the protocol HTTPS",
        skipped,
    )
}

/// Whether `listener` sends the traffic of some route to a backend, without authentication or authorization.
fn forwards_unchecked(context: &ExplainContext<'_>, gateway: &GatewayContext, listener: &ListenerContext) -> bool {
    let is_open = |route: &HttpRoute| may_be_open(route) && !is_acme_challenge(route);
    let is_open_layer4 = |authorization: Option<&Authorization>| {
        let strength = authorization.map(ProtectionStrength::of_authorization);
        listener.closing_routes.is_empty() && !strength.is_some_and(ProtectionStrength::is_required)
    };
    let ir_key = &gateway.ir_key;
    if let Some(http) = context.http_listener(ir_key, &listener.ir_name) {
        return http.routes.iter().any(|route| is_open(route));
    }
    if let Some(tcp) = context.tcp_listener(ir_key, &listener.ir_name) {
        return tcp
            .routes
            .iter()
            .any(|route| is_open_layer4(route.authorization.as_ref()));
    }
    let udp = context
        .udp_listener(ir_key, &listener.ir_name)
        .and_then(|udp| udp.route.as_ref());
    udp.is_some_and(|route| is_open_layer4(route.authorization.as_ref()))
}

/// The problem for the protection at `path`, if there are `skipped` listeners. They lack the `ability` that it needs.
fn skipping_problem<'l>(
    context: &ExplainContext<'_>,
    subject: &ReportedObject,
    path: &str,
    ability: &str,
    skipped: impl Iterator<Item = &'l ListenerContext>,
) -> Option<Problem> {
    let mut names = BTreeSet::new();
    for listener in skipped.take(MAX_NAMED) {
        let parent = &listener.parent;
        names.insert(
            if context.may_name_object(&context.subject(parent.kind.kind(), &parent.key)) {
                format!("listener {} of {parent}", listener.listener.name)
            } else {
                "a listener of a ListenerSet".to_owned()
            },
        );
    }
    if names.is_empty() {
        return None;
    }
    let cause = format!(
        "{path} applies only to a listener that {ability}, so backends get traffic without it through {}",
        list(&names, "and")
    );
    let problem = PROTECTION_SKIPS_LISTENER.problem(subject.clone(), cause);
    Some(problem.at(path).fix(PROTECTION_SKIPS_LISTENER.fix))
}

fn no_effect_problem(subject: &ReportedObject, field: &str, need: TargetRequirement) -> Problem {
    let path = format!("spec.{field}");
    let ability = need.ability();
    let cause = format!("{path} has no effect: no target of the policy {ability}");
    NO_EFFECT_ON_TARGET
        .problem(subject.clone(), cause)
        .fix(format!("attach the policy to a listener or Route that {ability}"))
        .fix(ProposedFix::remove(subject, &path).by_hand())
        .at(path)
}
