//! Which policies apply to an object, what they are merged with and what they override, based on translation's
//! decisions.

use std::collections::{BTreeMap, BTreeSet};

use gateway_api::kubernetes::metadata::{Object as _, ObjectKey};
use gateway_api::raw_object::{RawId, RawKind};
use gateway_translate::decision::{ParentOutcome, RouteFragment};
use gateway_translate::engine::assembly::RouteId;
use gateway_translate::fleets::fleet::{GatewayContext, ListenerContext};
use gateway_translate::parent::Parent;
use gateway_translate::policies::attachment::applied::KINDS;
use gateway_translate::policies::attachment::apply::merge;
use gateway_translate::policies::attachment::decision::PolicyDecision;
use gateway_translate::policies::attachment::spec::INVALID;
use serde_json::Value;

use crate::redaction;
use crate::reports::facts::ExplainContext;
use crate::reports::question::ExplainKind;
use crate::reports::report::{EffectivePolicy, ReportedObject};

/// Fields that control where a policy applies rather than its settings.
const ATTACHMENT_FIELDS: [&str; 4] = ["targetRef", "targetRefs", "targetSelectors", "mergeType"];

/// A policy as it applies somewhere, with its merge partner and overrides.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct AppliedPolicy<'t> {
    policy: &'t RawId,
    merged_with: Option<&'t RawId>,
    overrides: BTreeSet<&'t RawId>,
}

/// The policies that apply to an object; for a policy, every entry in which it applies, is merged or is overridden.
pub(in crate::reports) fn of(context: &ExplainContext<'_>, kind: ExplainKind, key: &ObjectKey) -> Vec<EffectivePolicy> {
    let translation = &context.outcome.translation;
    let gateways = translation.fleets.values().flat_map(|fleet| &fleet.gateways);
    let listeners = gateways.flat_map(|gateway| gateway.listeners.iter().map(move |listener| (gateway, listener)));
    let mut found: BTreeMap<AppliedPolicy<'_>, BTreeSet<String>> = BTreeMap::new();
    let mut note = |entry, place: String| found.entry(entry).or_default().extend([place]);
    match kind {
        ExplainKind::Route(kind) => {
            let route = translation.routes.get(&RouteId { kind, key: key.clone() });
            route
                .into_iter()
                .flat_map(|route| of_route(context, route))
                .for_each(|(it, place)| note(it, place));
        }
        ExplainKind::Gateway | ExplainKind::ListenerSet => {
            for (gateway, listener) in
                listeners.filter(|(_, it)| it.parent.key == *key && it.parent.kind.kind() == kind.kind())
            {
                let place = format!("listener {}", listener.listener.name);
                of_listener(context, gateway, listener)
                    .into_iter()
                    .for_each(|it| note(it, place.clone()));
            }
        }
        ExplainKind::Raw(kind) => {
            let queried = &RawId { kind, key: key.clone() };
            let is_about = |it: &AppliedPolicy<'_>| {
                it.policy == queried || it.merged_with == Some(queried) || it.overrides.contains(queried)
            };
            for (gateway, listener) in listeners {
                let place = format!("listener {} of {}", listener.listener.name, listener.parent);
                of_listener(context, gateway, listener)
                    .into_iter()
                    .filter(is_about)
                    .for_each(|it| note(it, place.clone()));
            }
            // All other Routes inherit their listeners' policies.
            let with_own: BTreeSet<&RouteId> = translation.policies.routes(kind).collect();
            for route in with_own.into_iter().filter_map(|id| translation.routes.get(id)) {
                let place = match context.may_name(route.kind.object_kind(), &route.key) {
                    true => format!("{} {}", route.kind.kind(), route.key),
                    false => "Routes that you may not list".to_owned(),
                };
                of_route(context, route)
                    .into_iter()
                    .filter(|(it, _)| is_about(it))
                    .for_each(|(it, _)| note(it, place.clone()));
            }
        }
        ExplainKind::GatewayClass | ExplainKind::Used(_) => {}
    }
    let may_read =
        |id: &RawId| (ExplainKind::Raw(id.kind), &id.key) == (kind, key) || context.may_name(id.kind.row(), &id.key);
    found
        .into_iter()
        .map(|(entry, places)| effective_policy(context, entry, places, may_read))
        .collect()
}

/// The policies of one kind that apply to a Route anywhere.
pub(in crate::reports) fn ids_of_route(
    context: &ExplainContext<'_>,
    route: &RouteFragment,
    kind: RawKind,
) -> Vec<RawId> {
    of_route(context, route)
        .into_iter()
        .map(|(it, _)| it.policy)
        .filter(|it| it.kind == kind)
        .cloned()
        .collect()
}

/// The policy of one kind that applies to a listener.
pub(in crate::reports) fn id_of_listener(
    context: &ExplainContext<'_>,
    gateway: &GatewayContext,
    listener: &ListenerContext,
    kind: RawKind,
) -> Option<RawId> {
    of_listener(context, gateway, listener)
        .into_iter()
        .map(|it| it.policy)
        .find(|it| it.kind == kind)
        .cloned()
}

/// The policies that apply to a listener: the most specific of each kind, and all that patch its fleet.
fn of_listener<'t>(
    context: &ExplainContext<'t>,
    gateway: &GatewayContext,
    listener: &ListenerContext,
) -> Vec<AppliedPolicy<'t>> {
    let whole = Parent::gateway(gateway.gateway.key());
    let distance = |decision: &PolicyDecision| {
        let parent = Parent::named(&decision.ancestor, "")?;
        match &decision.ancestor.section_name {
            Some(section) => (parent == listener.parent && *section == listener.listener.name).then_some(0),
            None if parent == listener.parent => Some(1),
            None => (parent == whole).then_some(2),
        }
    };
    let decisions = context
        .outcome
        .translation
        .fleets
        .get(&gateway.ir_key)
        .into_iter()
        .flat_map(|it| &it.policies);
    let placed = decisions.filter(|it| holds_target(it) && !it.is_partial);
    let near: BTreeSet<(u8, &RawId)> = placed.filter_map(|it| Some((distance(it)?, &it.policy))).collect();
    let of_kind = |kind| {
        near.iter()
            .map(|(_, policy)| *policy)
            .filter(move |policy| policy.kind == kind)
    };
    let closest = KINDS
        .into_iter()
        .chain([RawKind::ClientTrafficPolicy])
        .filter_map(|kind| {
            let policy = of_kind(kind).next()?;
            Some(AppliedPolicy {
                overrides: of_kind(kind).filter(|other| *other != policy).collect(),
                ..unmerged(policy)
            })
        });
    closest
        .chain(of_kind(RawKind::EnvoyPatchPolicy).map(unmerged))
        .collect()
}

/// The policies that apply to a Route, each with where it applies.
fn of_route<'t>(context: &ExplainContext<'t>, route: &'t RouteFragment) -> Vec<(AppliedPolicy<'t>, String)> {
    let mut found = Vec::new();
    for parent in &route.parents {
        let ParentOutcome::Ours { gateway, listeners, .. } = &parent.outcome else {
            continue;
        };
        let Some(gateway) = context.outcome.translation.gateway(gateway) else {
            continue;
        };
        for met in listeners.iter().filter(|met| met.is_attached()) {
            let Some(listener) = gateway.listener(&met.ir_name) else {
                continue;
            };
            let place = format!("{}:{}", listener.parent.key, met.listener);
            let above = of_listener(context, gateway, listener);
            for (rule, of_rule) in met.policies.iter().enumerate() {
                let counts = |id: &RawId| {
                    of_rule
                        .iter()
                        .any(|it| it.policy == *id || it.merged_with.as_ref() == Some(id))
                };
                for applied in of_rule {
                    let of_route = route
                        .policies
                        .iter()
                        .filter(|it| it.overridden.is_some())
                        .map(|it| &it.policy);
                    let others = above
                        .iter()
                        .flat_map(|it| it.overrides.iter().copied().chain([it.policy]))
                        .chain(of_route);
                    let overrides = others
                        .filter(|id| id.kind == applied.policy.kind && !counts(id))
                        .collect();
                    let is_everywhere = met
                        .policies
                        .iter()
                        .all(|all| all.iter().any(|it| it.policy == applied.policy));
                    let rules = if is_everywhere {
                        "every rule".to_owned()
                    } else {
                        format!("spec.rules[{rule}]")
                    };
                    let entry = AppliedPolicy {
                        policy: &applied.policy,
                        merged_with: applied.merged_with.as_ref(),
                        overrides,
                    };
                    found.push((entry, format!("{rules} at {place}")));
                }
            }
            let of_clients = above
                .into_iter()
                .filter(|it| it.policy.kind == RawKind::ClientTrafficPolicy);
            found.extend(of_clients.map(|it| (it, format!("clients of {place}"))));
        }
    }
    let of_backends = route.policies.iter().filter(|it| {
        (it.policy.kind == RawKind::BackendTlsPolicy && holds_target(it))
            || (it.is_about_backend && !it.is_partial && it.faults.is_empty())
    });
    found.extend(of_backends.map(|it| (unmerged(&it.policy), "its backends".to_owned())));
    found
}

const fn unmerged(policy: &RawId) -> AppliedPolicy<'_> {
    AppliedPolicy {
        policy,
        merged_with: None,
        overrides: BTreeSet::new(),
    }
}

/// Whether the policy holds its target. An invalid policy still does, and so blocks others.
fn holds_target(decision: &PolicyDecision) -> bool {
    decision.faults.iter().all(|fault| fault.reason == INVALID)
}

fn effective_policy(
    context: &ExplainContext<'_>,
    AppliedPolicy {
        policy,
        merged_with,
        overrides,
    }: AppliedPolicy<'_>,
    places: BTreeSet<String>,
    may_read: impl Fn(&RawId) -> bool,
) -> EffectivePolicy {
    let subject = |id: &RawId| -> ReportedObject {
        let nameless = ObjectKey::new("", "");
        context.subject_of(
            ExplainKind::Raw(id.kind),
            if may_read(id) { &id.key } else { &nameless },
        )
    };
    let spec = |id: &RawId| {
        context
            .outcome
            .resources
            .raw_objects()
            .with_id(id)
            .filter(|_| may_read(id))
            .map(|it| &it.spec)
    };
    let mut settings = match merged_with {
        Some(above) => spec(above)
            .zip(spec(policy))
            .and_then(|(above, own)| merge(above, own).ok()),
        None => spec(policy).cloned(),
    };
    if let Some(Value::Object(fields)) = &mut settings {
        fields.retain(|name, _| !ATTACHMENT_FIELDS.contains(&name.as_str()));
    }
    settings.iter_mut().for_each(redaction::redact_sensitive_values);
    EffectivePolicy {
        policy: subject(policy),
        covers: places.into_iter().collect(),
        merged_with: merged_with.map(subject),
        overrides: overrides.into_iter().map(subject).collect(),
        settings,
    }
}
