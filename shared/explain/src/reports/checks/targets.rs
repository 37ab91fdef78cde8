//! Policy settings that have no effect on the kind of target that the policy has.

use gateway_api::gateway_api::gateway::listener::ProtocolType;
use gateway_api::kubernetes::metadata::ObjectKey;
use gateway_api::raw_object::{RawKind, RawObject, Target};
use gateway_translate::fleets::fleet::ListenerContext;

use crate::reports::facts::Facts;
use crate::reports::findings::NO_EFFECT_ON_TARGET;
use crate::reports::fix::Fix;
use crate::reports::report::{Finding, Subject};

/// What a setting needs of its target.
#[derive(Clone, Copy, PartialEq)]
enum Need {
    Http,
    Tls,
}

/// The settings that need something.
const SETTINGS: &[(RawKind, Need, &[&str])] = &[
    (
        RawKind::BackendTrafficPolicy,
        Need::Http,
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
        Need::Http,
        &["clientIPDetection", "headers", "healthCheck", "http1", "http2", "path", "timeout.http"],
    ),
    (RawKind::ClientTrafficPolicy, Need::Tls, &["http3", "tls"]),
];

/// Whether `target` has what is needed; `None` if that isn't known.
fn has(facts: &Facts<'_>, namespace: &str, target: &Target, need: Need) -> Option<bool> {
    let Target::Named { kind, name, section } = target else { return None };
    match kind.names().1 {
        "TCPRoute" | "TLSRoute" | "UDPRoute" => Some(need != Need::Http),
        "Gateway" => {
            let gateway = facts.outcome.translation.gateway(&ObjectKey::new(namespace, name))?;
            let is_meant =
                |it: &&ListenerContext| section.as_deref().is_none_or(|section| *section == *it.listener.name);
            let mut listeners = gateway.listeners.iter().filter(is_meant).peekable();
            listeners.peek()?;
            Some(listeners.any(|it| match need {
                Need::Http => matches!(it.listener.protocol, ProtocolType::Http | ProtocolType::Https),
                Need::Tls => super::certificate::decrypts(it),
            }))
        }
        _ => None,
    }
}

/// A finding for each setting of `policy` that none of its targets can use.
pub(super) fn without_effect(facts: &Facts<'_>, subject: &Subject, policy: &RawObject) -> Vec<Finding> {
    let lacks = |need| policy.targets.iter().all(|target| has(facts, &subject.namespace, target, need) == Some(false));
    let idle = SETTINGS.iter().filter(|(kind, need, _)| *kind == policy.id.kind && lacks(*need));
    let fields = idle.flat_map(|(_, need, fields)| fields.iter().map(move |field| (need, field)));
    let set = fields.filter(|(_, field)| policy.spec.pointer(&format!("/{}", field.replace('.', "/"))).is_some());
    let finding = |(need, field): (&Need, &&str)| {
        let (path, why) =
            (format!("spec.{field}"), if *need == Need::Http { "carries HTTP" } else { "terminates TLS" });
        let finding =
            NO_EFFECT_ON_TARGET.found(subject.clone(), format!("{path} has no effect: no target of the policy {why}"));
        finding
            .fix(format!("attach the policy to a listener or Route that {why}"))
            .fix(Fix::remove(subject, &path))
            .at(path)
    };
    set.map(finding).collect()
}
