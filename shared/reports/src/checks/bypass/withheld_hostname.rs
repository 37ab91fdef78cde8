//! Rules on a wildcard listener whose hostname gets 421, because it belongs to a protected listener that isn't ready.

use gateway_api::kinds::ObjectKind;
use gateway_api::kubernetes::metadata::ObjectKey;
use gateway_findings::catalogue::HOSTNAME_WITHHELD;
use gateway_findings::problem::{Problem, ProblemLookup};
use gateway_translate::fleets::fleet::ListenerContext;

use crate::traffic::rule::ServedRule;

/// The problem for `rule` in the fleet `ir_key`.
pub(crate) fn problem(rule: &ServedRule<'_>, ir_key: &str) -> Option<Problem> {
    let unready = &rule.context.outcome.translation.xds.get(ir_key)?.unready_listeners;
    if unready.is_empty() {
        return None;
    }
    let listener = rule.context.http_listener(ir_key, &rule.listener.ir_name)?;
    let hostname = &rule.ir.hostname;
    if !listener.covers(hostname) || rule.context.route_rank(listener, rule.ir).is_some() {
        return None;
    }
    let port = listener.core.external_port;
    let owner = unready
        .iter()
        .find(|other| other.is_protected && other.external_port == port && other.matches(hostname))?;
    let (_, owner) = rule.context.listener_in_fleet(ir_key, &owner.name)?;

    let parent = rule.context.subject(owner.parent.kind.kind(), &owner.parent.key);
    let why = match owner.faults.first() {
        Some(fault) if rule.context.may_name_object(&parent) => format!(
            "listener {} of {parent} has a protected Route for it, and isn't ready: {}",
            owner.listener.name, fault.message
        ),
        _ => "another listener has a protected Route for it, and isn't ready".to_owned(),
    };
    let cause = format!("{hostname} gets 421 on port {port}, because {why}");
    let problem = HOSTNAME_WITHHELD
        .problem(rule.subject(), cause)
        .resting_on(certificate_lookups(owner));
    Some(problem.at("spec.hostnames").fix(HOSTNAME_WITHHELD.fix))
}

/// What was read to resolve the certificates of `listener`.
fn certificate_lookups(listener: &ListenerContext) -> Vec<ProblemLookup> {
    let own_namespace: &str = &listener.parent.key.namespace;
    let mut lookups = Vec::new();
    for reference in listener.listener.tls.iter().flat_map(|tls| &tls.certificate_refs) {
        let namespace = reference.namespace.as_deref().unwrap_or(own_namespace);
        lookups.push(ProblemLookup::Referent(
            ObjectKind::Secret,
            ObjectKey::new(namespace, &reference.name),
        ));
        if namespace != own_namespace {
            lookups.push(ProblemLookup::List(ObjectKind::ReferenceGrant, namespace.to_owned()));
        }
    }
    lookups
}
