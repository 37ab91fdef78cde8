//! The status of a route, derived from its decisions.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use gateway_api::gateway_api::references::ParentReference;
use gateway_api::gateway_api::route_status::{RouteParentStatus, RouteStatus};
use gateway_api::kubernetes::condition::{Condition, ConditionStatus};
use gateway_api::status::{false_condition, set, true_condition};

use crate::decision::{FaultCondition, ListenerOutcome, ParentDecision, ParentOutcome, RouteFault, RouteFragment};
use crate::engine::assembly::{ListenerSummary, RouteId};
use crate::policies::attachment::decision::reason::NOT_INHERITED;

/// The most parents a status can have (the CRDs' limit).
const MAX_PARENTS: usize = 32;

/// The status of a route under our Gateways; other controllers' parents are left out. `listeners` has the listener
/// summaries from assembly, by IR name.
pub fn route_status(
    fragment: &RouteFragment,
    listeners: &BTreeMap<Arc<str>, ListenerSummary>,
    controller_name: &str,
) -> RouteStatus {
    let owner = RouteId {
        kind: fragment.kind,
        key: fragment.key.clone(),
    };
    let parents = fragment
        .parents
        .iter()
        .filter_map(|parent| {
            let conditions = conditions(fragment, parent, listeners, &owner)?;
            Some(RouteParentStatus {
                parent_ref: parent.parent.clone(),
                controller_name: controller_name.to_owned(),
                conditions,
            })
        })
        .collect();
    RouteStatus {
        parents: truncate_parents(parents, fragment.generation),
    }
}

/// The conditions under one parent, if it is ours.
fn conditions(
    fragment: &RouteFragment,
    parent: &ParentDecision,
    listeners: &BTreeMap<Arc<str>, ListenerSummary>,
    owner: &RouteId,
) -> Option<Vec<Condition>> {
    let ParentOutcome::Ours {
        listeners: decisions, ..
    } = &parent.outcome
    else {
        return None;
    };
    let generation = fragment.generation;
    let faults = FaultsByCondition::of(&parent.faults);
    let mut conditions = Vec::new();
    let refusal = attachment_failure(decisions.iter().map(|decision| &decision.outcome));
    let rules_were_translated = !decisions
        .iter()
        .any(|decision| matches!(decision.outcome, ListenerOutcome::NotOneRule { .. }));
    let all_dropped = !parent.dropped_rules.is_empty() && parent.dropped_rules.len() == parent.rules;
    match refusal {
        Some((reason, message)) => set(
            &mut conditions,
            false_condition("Accepted", reason, message, generation),
        ),
        None => match faults.get(FaultCondition::Accepted) {
            Some((reason, message)) if all_dropped => {
                set(
                    &mut conditions,
                    false_condition("Accepted", &reason, message, generation),
                );
            }
            _ => set(
                &mut conditions,
                true_condition("Accepted", "Accepted", "The route is attached", generation),
            ),
        },
    }
    if !rules_were_translated {
        return Some(conditions);
    }
    if let Some((reason, message)) = faults.get(FaultCondition::Accepted).filter(|_| !all_dropped) {
        let message = format!("Rules {:?} are dropped. {message}", parent.dropped_rules);
        set(
            &mut conditions,
            true_condition("PartiallyInvalid", &reason, message, generation),
        );
    }
    match faults.get(FaultCondition::ResolvedRefs) {
        Some((reason, message)) => set(
            &mut conditions,
            false_condition("ResolvedRefs", &reason, message, generation),
        ),
        None => {
            let message = "All references of the route are resolved and permitted";
            set(
                &mut conditions,
                true_condition("ResolvedRefs", "ResolvedRefs", message, generation),
            );
        }
    }
    if let Some((reason, message)) = faults.get(FaultCondition::BackendsAvailable) {
        set(
            &mut conditions,
            false_condition("BackendsAvailable", &reason, message, generation),
        );
    }
    // The policy is valid for other routes, so its own status doesn't report this.
    let mut closings = decisions
        .iter()
        .flat_map(|decision| &decision.closed)
        .map(|closed| &closed.because);
    if let Some(closing) = closings.find(|it| it.fault.as_ref().is_some_and(|fault| fault.reason == NOT_INHERITED)) {
        let message = format!("The route forwards nothing. {closing}");
        set(
            &mut conditions,
            false_condition("PoliciesEnforced", NOT_INHERITED, message, generation),
        );
    }
    if !parent.ineffective_priorities.is_empty() {
        let sentence = |(rule, why)| {
            format!("The priorities in rule {rule} have no effect: its backends need separate clusters, because {why}.")
        };
        let message = parent
            .ineffective_priorities
            .iter()
            .map(sentence)
            .collect::<Vec<_>>()
            .join(" ");
        set(
            &mut conditions,
            true_condition(
                "BackendPriorityIneffective",
                "BackendPriorityIneffective",
                message,
                generation,
            ),
        );
    }
    if let Some(message) = overlaps(parent, listeners, owner) {
        set(
            &mut conditions,
            true_condition("RouteRulesOverlap", "RouteRulesOverlap", message, generation),
        );
    }
    Some(conditions)
}

/// Why no listener accepts the route, if none does: the reason from the listener that came closest to accepting it.
fn attachment_failure<'d>(outcomes: impl Iterator<Item = &'d ListenerOutcome>) -> Option<(&'static str, String)> {
    let mut refusal: Option<(u8, &'static str, String)> = None;
    for outcome in outcomes {
        let (rank, reason, message) = match outcome {
            // The route's own faults supply the reason.
            ListenerOutcome::Attached { .. } | ListenerOutcome::NoUsableRule => return None,
            ListenerOutcome::NotOneRule { rules } => (
                4,
                "InvalidRule",
                format!(
                    "The route must have exactly one rule, but has {rules}: use a separate route and listener for \
                     each rule"
                ),
            ),
            ListenerOutcome::NoHostname {
                listener: _,
                left_to: Some(closer),
            } => (
                3,
                "NoMatchingListenerHostname",
                format!(
                    "Listener {closer} has a more specific hostname, so only that listener serves the route's hostnames"
                ),
            ),
            ListenerOutcome::NoHostname {
                listener,
                left_to: None,
            } => (
                3,
                "NoMatchingListenerHostname",
                format!(
                    "No hostname of the route matches the listener's hostname ({})",
                    listener.as_deref().unwrap_or("any hostname that no other listener has")
                ),
            ),
            ListenerOutcome::NamespaceNotAllowed { allowed } => (
                2,
                "NotAllowedByListeners",
                format!(
                    "The listener does not allow routes from this namespace: its allowedRoutes.namespaces is {allowed}"
                ),
            ),
            ListenerOutcome::KindNotAllowed { allowed } => (
                2,
                "NotAllowedByListeners",
                format!(
                    "The listener does not allow routes of this kind; it allows {}",
                    allowed.join(", ")
                ),
            ),
            ListenerOutcome::OtherSection | ListenerOutcome::OtherPort => (
                1,
                "NoMatchingParent",
                "The Gateway has no listener with this sectionName and port".to_owned(),
            ),
        };
        if refusal.as_ref().is_none_or(|(best, ..)| rank > *best) {
            refusal = Some((rank, reason, message));
        }
    }
    let none = || ("NoMatchingParent", "The Gateway has no listeners".to_owned());
    Some(refusal.map_or_else(none, |(_, reason, message)| (reason, message)))
}

/// Faults grouped by the condition that reports them: sorted, deduplicated reasons and all messages.
struct FaultsByCondition<'f>(BTreeMap<FaultCondition, Vec<&'f RouteFault>>);

impl<'f> FaultsByCondition<'f> {
    fn of(faults: &'f [RouteFault]) -> Self {
        let mut by_condition: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for fault in faults {
            by_condition.entry(fault.condition).or_default().push(fault);
        }
        Self(by_condition)
    }

    fn get(&self, condition: FaultCondition) -> Option<(String, String)> {
        let faults = self.0.get(&condition)?;
        let reasons: BTreeSet<&str> = faults.iter().map(|fault| fault.diagnostic.reason).collect();
        let words: Vec<String> = faults.iter().map(|fault| fault.diagnostic.to_string()).collect();
        Some((reasons.into_iter().collect::<Vec<_>>().join(","), words.join("\n")))
    }
}

/// A message naming the other routes with identical matches on a listener of this parentRef.
fn overlaps(
    parent: &ParentDecision,
    listeners: &BTreeMap<Arc<str>, ListenerSummary>,
    owner: &RouteId,
) -> Option<String> {
    let mut others = BTreeSet::new();
    for (decision, _, routes) in parent.attachments() {
        if let Some(summary) = listeners.get(&decision.ir_name) {
            for route in routes {
                others.extend(
                    summary
                        .conflicts(owner, route)
                        .map(|other| format!("{} {}", other.kind.kind(), other.key)),
                );
            }
        }
    }
    (!others.is_empty()).then(|| {
        let others = others.into_iter().collect::<Vec<_>>().join(", ");
        format!("The route has the same matches as {others} for some requests: the oldest route takes precedence")
    })
}

/// Truncates the parents to the limit, keeping those with the worst conditions and marking the last as `Aggregated`.
fn truncate_parents(mut parents: Vec<RouteParentStatus>, generation: i64) -> Vec<RouteParentStatus> {
    if parents.len() <= MAX_PARENTS {
        return parents;
    }
    parents.sort_by(|a, b| (rank(a), order(&a.parent_ref)).cmp(&(rank(b), order(&b.parent_ref))));
    parents.truncate(MAX_PARENTS);
    if let Some(last) = parents.last_mut() {
        let message = format!("The route has more than {MAX_PARENTS} parents; the list is truncated");
        set(
            &mut last.conditions,
            true_condition("Aggregated", "Aggregated", message, generation),
        );
    }
    parents
}

/// Parents that don't accept the route first, then those with broken references.
fn rank(parent: &RouteParentStatus) -> u8 {
    let is_false = |kind: &str| {
        parent
            .conditions
            .iter()
            .any(|condition| condition.r#type == kind && condition.status == ConditionStatus::False)
    };
    if is_false("Accepted") {
        0
    } else if is_false("ResolvedRefs") {
        1
    } else {
        2
    }
}

/// A total order of parent references.
fn order(parent: &ParentReference) -> (&str, &str, &str, i32, &str, &str) {
    let ParentReference {
        group,
        kind,
        namespace,
        name,
        section_name,
        port,
    } = parent;
    (
        namespace.as_deref().unwrap_or_default(),
        name,
        section_name.as_deref().unwrap_or_default(),
        port.unwrap_or(0),
        kind.as_deref().unwrap_or_default(),
        group.as_deref().unwrap_or_default(),
    )
}

#[cfg(test)]
mod tests {
    use gateway_api::diagnostic::FieldPath;
    use gateway_api::kubernetes::metadata::ObjectKey;

    use super::*;
    use crate::decision::{ListenerDecision, RouteKind};
    use crate::parent::Parent;

    fn parent(
        index: usize,
        outcomes: Vec<ListenerOutcome>,
        faults: Vec<RouteFault>,
        dropped: &[usize],
    ) -> ParentDecision {
        let listeners = outcomes
            .into_iter()
            .map(|outcome| ListenerDecision {
                listener: "l".to_owned(),
                port: 80,
                ir_name: "g/l".into(),
                outcome,
                closed: Vec::new(),
                policies: Vec::new(),
                clusters: Vec::new(),
                has_unserved_protection: false,
            })
            .collect();
        ParentDecision {
            parent: ParentReference {
                name: format!("gateway-{index}"),
                ..ParentReference::default()
            },
            index,
            outcome: ParentOutcome::Ours {
                parent: Parent::gateway(ObjectKey::new("infra", "g")),
                gateway: ObjectKey::new("infra", "g"),
                ir_key: "infra/g".into(),
                listeners,
            },
            faults,
            dropped_rules: dropped.to_vec(),
            ineffective_priorities: BTreeMap::new(),
            rules: 2,
        }
    }

    fn attached() -> ListenerOutcome {
        ListenerOutcome::Attached {
            hostnames: vec!["*".to_owned()],
            listener_ready: true,
            routes: Vec::new(),
            layer4: None,
        }
    }

    fn status(parents: Vec<ParentDecision>) -> RouteStatus {
        let key = ObjectKey::new("shop", "cart");
        let fragment = RouteFragment {
            kind: RouteKind::Http,
            key,
            generation: 7,
            created: None,
            ranked_hostnames: Vec::new(),
            parents,
            policies: Vec::new(),
        };
        route_status(&fragment, &BTreeMap::new(), "us")
    }

    fn condition_summary(parent: ParentDecision) -> Vec<(String, &'static str, String)> {
        status(vec![parent]).parents[0]
            .conditions
            .iter()
            .map(|condition| {
                (
                    condition.r#type.clone(),
                    condition.status.as_str(),
                    condition.reason.clone(),
                )
            })
            .collect()
    }

    fn assert_conditions(found: &[(String, &'static str, String)], wanted: &[(&str, &str, &str)]) {
        let found: Vec<_> = found
            .iter()
            .map(|(kind, status, reason)| (kind.as_str(), *status, reason.as_str()))
            .collect();
        assert_eq!(found, wanted);
    }

    #[test]
    fn accepted_reason_comes_from_listener_closest_to_attaching() {
        let other = ListenerOutcome::OtherPort;
        let no_name = ListenerOutcome::NoHostname {
            listener: None,
            left_to: None,
        };
        let no_namespace = ListenerOutcome::NamespaceNotAllowed {
            allowed: "Same".to_owned(),
        };
        let resolved = ("ResolvedRefs", "True", "ResolvedRefs");
        for (outcomes, status, reason) in [
            (vec![attached()], "True", "Accepted"),
            (vec![other.clone(), attached()], "True", "Accepted"),
            (vec![other.clone()], "False", "NoMatchingParent"),
            (vec![], "False", "NoMatchingParent"),
            (vec![other, no_namespace.clone()], "False", "NotAllowedByListeners"),
            (vec![no_namespace, no_name], "False", "NoMatchingListenerHostname"),
        ] {
            assert_conditions(
                &condition_summary(parent(0, outcomes, vec![], &[])),
                &[("Accepted", status, reason), resolved],
            );
        }
    }

    #[test]
    fn route_faults_map_to_their_status_conditions() {
        let root = FieldPath::root;
        let accepted = RouteFault::accepted(root(), "UnsupportedValue", "x");
        let missing = RouteFault::reference(root(), "BackendNotFound", "y");
        let denied = RouteFault::reference(root(), "RefNotPermitted", "z");
        let empty = RouteFault::no_endpoints(root(), "e");
        assert_conditions(
            &condition_summary(parent(
                0,
                vec![attached()],
                vec![accepted.clone(), denied, missing, empty],
                &[1],
            )),
            &[
                ("Accepted", "True", "Accepted"),
                ("PartiallyInvalid", "True", "UnsupportedValue"),
                ("ResolvedRefs", "False", "BackendNotFound,RefNotPermitted"),
                ("BackendsAvailable", "False", "EndpointsNotFound"),
            ],
        );
        assert_conditions(
            &condition_summary(parent(0, vec![attached()], vec![accepted], &[0, 1])),
            &[
                ("Accepted", "False", "UnsupportedValue"),
                ("ResolvedRefs", "True", "ResolvedRefs"),
            ],
        );
    }

    #[test]
    fn route_status_keeps_32_parents_with_rejected_ones_first() {
        let mut parents: Vec<_> = (0..40)
            .map(|index| parent(index, vec![attached()], vec![], &[]))
            .collect();
        parents.push(parent(99, vec![], vec![], &[]));
        let status = status(parents);
        assert_eq!(status.parents.len(), 32);
        assert_eq!(status.parents[0].parent_ref.name, "gateway-99");
        assert_eq!(status.parents[31].conditions.last().unwrap().r#type, "Aggregated");
        assert!(
            status
                .parents
                .iter()
                .all(|parent| parent.conditions[0].observed_generation == Some(7))
        );
    }

    #[test]
    fn parent_ref_of_foreign_kind_gets_no_status() {
        let mut foreign = parent(0, vec![], vec![], &[]);
        foreign.outcome = ParentOutcome::ForeignKind;
        assert!(status(vec![foreign]).parents.is_empty());
    }
}
