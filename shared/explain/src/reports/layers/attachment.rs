//! Layer 1 of a Route: which parents and listeners accept it, and why the others don't.

use gateway_api::kubernetes::metadata::ObjectKey;
use gateway_translate::decision::{ListenerDecision, ListenerOutcome, ParentDecision, ParentOutcome, RouteFragment};
use gateway_translate::fleets::fleet::ListenerContext;

use super::listener_refusal::{AttachmentRefusal, free_port, no_listener, refused_elsewhere};
use super::parent_fault::{attach_to_gateway_fixes, failed_gateway, foreign_class, no_such_gateway, unattached_set};
use super::reference_fault::{first_not_permitted, not_permitted};
use crate::reports::facts::ExplainContext;
use crate::reports::findings as catalogue;
use crate::reports::fix::{Fix, candidates};
use crate::reports::report::{Fact, Finding, Layer, LayerCode, LayerName, ReportedObject, Severity};
use crate::reports::words::{count, list};

/// The attachment layer for `parents` of `route`.
pub(in crate::reports) fn layer(
    context: &ExplainContext<'_>,
    route: &RouteFragment,
    parents: &[&ParentDecision],
) -> Layer {
    let subject = context.subject(route.kind.kind(), &route.key);
    if route.parents.is_empty() {
        let finding = catalogue::NO_PARENTS
            .found(
                subject.clone(),
                "spec.parentRefs is empty, so the Route isn't attached to any Gateway",
            )
            .at("spec.parentRefs")
            .fixes(attach_to_gateway_fixes(context, &subject, None));
        return Layer::no(LayerName::Attachment, "the Route has no parentRefs", vec![finding]);
    }
    let mut findings = Vec::new();
    let mut attached = Vec::new();
    let mut skipped = Vec::new();
    let mut summary = None;
    for parent in parents {
        match attachment_refusal(context, route, parent, &subject) {
            Some(refusal) => {
                summary.get_or_insert(refusal.summary);
                findings.extend(refusal.findings);
            }
            None => {
                attached.push(where_attached(parent));
                skipped.extend(refused_elsewhere(context, route, parent, &subject));
            }
        }
        findings.extend(not_permitted(context, route, parent));
    }
    findings.dedup();
    findings.sort_by_key(|finding| finding.severity);
    if findings.iter().all(|finding| finding.severity != Severity::Error) {
        return Layer {
            findings,
            evidence: skipped,
            ..Layer::yes(LayerName::Attachment, attached.join("; "))
        };
    }
    let summary = match summary {
        Some(summary) if attached.is_empty() => summary,
        Some(summary) => {
            format!(
                "{} of {}: {summary}",
                parents.len() - attached.len(),
                count(parents.len(), "parentRef")
            )
        }
        // The only errors left are references that no ReferenceGrant permits.
        None => {
            let target = parents
                .iter()
                .find_map(|parent| first_not_permitted(context, route, parent));
            format!(
                "attached, but not permitted to use {}",
                target.as_deref().unwrap_or("a referenced object")
            )
        }
    };
    let mut layer = Layer::no(LayerName::Attachment, summary, findings);
    layer.code = (!attached.is_empty()).then_some(LayerCode::PartlyAttached);
    layer.evidence.extend(
        attached
            .into_iter()
            .map(|place| Fact::new("attached", place))
            .chain(skipped),
    );
    layer
}

/// `infra/edge, listener https (443): shop.example.com`.
fn where_attached(parent: &ParentDecision) -> String {
    let ParentOutcome::Ours { parent: named, .. } = &parent.outcome else {
        return String::new();
    };
    let places: Vec<String> = parent
        .attachments()
        .map(|(listener, hostnames, _)| {
            let hostnames = match hostnames {
                [one] if one == "*" => "every hostname".to_owned(),
                names => list(names, "and"),
            };
            format!("listener {} ({}): {hostnames}", listener.listener, listener.port)
        })
        .collect();
    format!("{}, {}", named.key, places.join(", "))
}

/// Why `parent` doesn't accept the Route; `None` if at least one listener without a conflict does.
fn attachment_refusal(
    context: &ExplainContext<'_>,
    route: &RouteFragment,
    parent: &ParentDecision,
    subject: &ReportedObject,
) -> Option<AttachmentRefusal> {
    let path = format!("spec.parentRefs[{}]", parent.index);
    let one = |summary: String, finding: Finding| {
        Some(AttachmentRefusal {
            summary,
            findings: vec![finding],
        })
    };
    match &parent.outcome {
        ParentOutcome::ForeignKind => {
            let kind = parent.parent.kind.as_deref().unwrap_or("Gateway");
            let cause = format!("the kind of the parent {kind} {} isn't supported", parent.parent.name);
            let finding = catalogue::PARENT_KIND_NOT_SERVED
                .found(subject.clone(), cause)
                .at(format!("{path}.kind"))
                .fixes(attach_to_gateway_fixes(context, subject, Some(parent.index)));
            one(format!("its parent is a {kind}, which isn't supported"), finding)
        }
        ParentOutcome::UnattachedSet { set } => {
            let (summary, finding) = unattached_set(context, set).unwrap_or_else(|| {
                let words = format!("there is no ListenerSet {set}");
                let finding = catalogue::NO_SUCH_GATEWAY
                    .found(subject.clone(), words.clone())
                    .at(format!("{path}.name"));
                let sets = context.outcome.resources.listener_sets();
                let known = sets.in_namespace(&set.namespace).map(|it| it.metadata.name.as_str());
                let near = candidates::for_misspelled(&set.name, known, |name| {
                    Fix::set(subject, &format!("{path}.name"), name).did_you_mean(name)
                });
                (words, finding.fixes(near).fix(format!("create ListenerSet {set}")))
            });
            one(summary, finding)
        }
        ParentOutcome::NoSuchGateway { gateway } => {
            let (summary, finding) = no_such_gateway(context, subject, &path, &parent.parent, gateway);
            one(summary, finding)
        }
        ParentOutcome::ForeignClass { gateway, class } => {
            let (summary, finding) = foreign_class(context, gateway, class);
            one(summary, finding)
        }
        ParentOutcome::FailedGateway { gateway } => one(
            format!("Gateway {gateway} can't be used"),
            failed_gateway(context, gateway),
        ),
        ParentOutcome::Ours {
            parent: named,
            gateway,
            ir_key: _,
            listeners,
        } => {
            let conflicts = listener_conflicts(context, gateway, listeners);
            let mut fit = listeners
                .iter()
                .filter(|listener| matches!(listener.outcome, ListenerOutcome::Attached { .. }));
            if fit.clone().next().is_none() {
                return Some(no_listener(
                    context,
                    route,
                    parent,
                    (named, gateway),
                    listeners,
                    subject,
                ));
            }
            let in_conflict = |name: &str| conflicts.iter().any(|(listener, _)| listener == name);
            if fit.all(|listener| in_conflict(&listener.listener)) {
                let names = conflicts.iter().map(|(listener, _)| listener.as_str());
                return Some(AttachmentRefusal {
                    summary: format!(
                        "listener {} of {} is in conflict with another listener",
                        list(names, "and"),
                        named.key
                    ),
                    findings: conflicts.into_iter().map(|(_, finding)| finding).collect(),
                });
            }
            None
        }
    }
}

/// The listeners a Route is attached to that are in conflict with others, each with its finding.
fn listener_conflicts(
    context: &ExplainContext<'_>,
    gateway: &ObjectKey,
    listeners: &[ListenerDecision],
) -> Vec<(String, Finding)> {
    let Some(gateway_context) = context.outcome.translation.gateway(gateway) else {
        return Vec::new();
    };
    let attached = |ir_name: &str| {
        listeners.iter().any(|other| {
            &*other.ir_name == ir_name
                && matches!(
                    other.outcome,
                    ListenerOutcome::Attached {
                        listener_ready: false,
                        ..
                    }
                )
        })
    };
    let conflicted = gateway_context
        .listeners
        .iter()
        .filter(|listener| attached(&listener.ir_name));
    conflicted
        .flat_map(|listener| conflict_finding(context, gateway, listener))
        .collect()
}

/// The finding on a listener that is in conflict with another one.
pub(in crate::reports) fn conflict_finding(
    context: &ExplainContext<'_>,
    gateway: &ObjectKey,
    listener: &ListenerContext,
) -> Option<(String, Finding)> {
    let fault = listener.faults.iter().find(|fault| is_conflict(fault.reason))?;
    let name = &listener.listener.name;
    let port = listener.listener.port;
    let gateway_context = context.outcome.translation.gateway(gateway)?;
    let own = gateway_context.listeners_of(&listener.parent);
    let shares = |other: &ListenerContext| {
        other.listener.port == port && other.faults.iter().any(|fault| is_conflict(fault.reason))
    };
    // Suggest moving the last listener, since the others came first. That opens a port, so the user has to do it.
    let last = own.iter().rposition(shares)?;
    let subject = listener_owner(context, listener);
    let place = format!("spec.listeners[{last}]");
    let of_hostnames = fault.reason == "HostnameConflict";
    let finding = catalogue::LISTENER_CONFLICT
        .found(subject.clone(), format!("listener {name}: {}", fault.message))
        .at(format!("{place}.{}", if of_hostnames { "hostname" } else { "port" }))
        .fact("reason", fault.reason)
        .fixes(free_port(context, port).map(|free| Fix::set(&subject, &format!("{place}.port"), free).by_hand()));
    let own_hostname = of_hostnames.then(|| Fix::from(format!("give listener {name} a unique hostname")));
    Some((name.clone(), finding.fixes(own_hostname)))
}

/// The Gateway or ListenerSet that declares a listener, as reports name it.
pub(super) fn listener_owner(context: &ExplainContext<'_>, listener: &ListenerContext) -> ReportedObject {
    context.subject(listener.parent.kind.kind(), &listener.parent.key)
}

/// Whether a listener condition with this reason means a conflict with another listener.
pub(super) fn is_conflict(reason: &str) -> bool {
    matches!(reason, "HostnameConflict" | "ProtocolConflict" | "PortUnavailable")
}
