//! Policy settings that have no effect on the kind of target that the policy has.

use gateway_api::gateway_api::gateway::listener::ProtocolType;
use gateway_api::kubernetes::metadata::ObjectKey;
use gateway_api::raw_object::{PolicyTarget, RawKind, RawObject};
use gateway_translate::fleets::fleet::ListenerContext;

use crate::reports::facts::ExplainContext;
use crate::reports::findings::NO_EFFECT_ON_TARGET;
use crate::reports::fix::Fix;
use crate::reports::report::{Finding, ReportedObject};

/// What a setting needs of its target.
#[derive(Clone, Copy, PartialEq)]
enum TargetRequirement {
    Http,
    Tls,
}

/// The settings that need something.
const SETTINGS: &[(RawKind, TargetRequirement, &[&str])] = &[
    (
        RawKind::BackendTrafficPolicy,
        TargetRequirement::Http,
        &[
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
        RawKind::ClientTrafficPolicy,
        TargetRequirement::Http,
        &[
            "clientIPDetection",
            "headers",
            "healthCheck",
            "http1",
            "http2",
            "path",
            "timeout.http",
        ],
    ),
    (RawKind::ClientTrafficPolicy, TargetRequirement::Tls, &["http3", "tls"]),
];

/// Whether `target` has what is needed; `None` if that isn't known.
fn meets_requirement(
    context: &ExplainContext<'_>,
    namespace: &str,
    target: &PolicyTarget,
    need: TargetRequirement,
) -> Option<bool> {
    let PolicyTarget::Named { kind, name, section } = target else {
        return None;
    };
    match kind.names().1 {
        "TCPRoute" | "TLSRoute" | "UDPRoute" => Some(need != TargetRequirement::Http),
        "Gateway" => {
            let gateway = context.outcome.translation.gateway(&ObjectKey::new(namespace, name))?;
            let is_meant =
                |it: &&ListenerContext| section.as_deref().is_none_or(|section| *section == *it.listener.name);
            let mut listeners = gateway.listeners.iter().filter(is_meant).peekable();
            listeners.peek()?;
            Some(listeners.any(|it| match need {
                TargetRequirement::Http => matches!(it.listener.protocol, ProtocolType::Http | ProtocolType::Https),
                TargetRequirement::Tls => super::certificate::terminates_tls(it),
            }))
        }
        _ => None,
    }
}

/// A finding for each setting of `policy` that none of its targets can use.
pub(super) fn without_effect(
    context: &ExplainContext<'_>,
    subject: &ReportedObject,
    policy: &RawObject,
) -> Vec<Finding> {
    let lacks = |need| {
        policy
            .targets
            .iter()
            .all(|target| meets_requirement(context, &subject.namespace, target, need) == Some(false))
    };
    let idle = SETTINGS
        .iter()
        .filter(|(kind, need, _)| *kind == policy.id.kind && lacks(*need));
    let fields = idle.flat_map(|(_, need, fields)| fields.iter().map(move |field| (need, field)));
    let set = fields.filter(|(_, field)| policy.spec.pointer(&format!("/{}", field.replace('.', "/"))).is_some());
    let finding = |(need, field): (&TargetRequirement, &&str)| {
        let path = format!("spec.{field}");
        let why = if *need == TargetRequirement::Http {
            "carries HTTP"
        } else {
            "terminates TLS"
        };
        let finding = NO_EFFECT_ON_TARGET.found(
            subject.clone(),
            format!("{path} has no effect: no target of the policy {why}"),
        );
        finding
            .fix(format!("attach the policy to a listener or Route that {why}"))
            .fix(Fix::remove(subject, &path))
            .at(path)
    };
    set.map(finding).collect()
}
