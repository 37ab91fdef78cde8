//! Records in a Route's decisions that it is above a limit, and which object and field cause that.

use gateway_api::diagnostic::{Diagnostic, FieldPath};
use gateway_api::raw_object::{RawId, RawObject};
use gateway_resources::Resources;

use crate::budget::cost::{Cost, Quantity};
use crate::budget::limits::{LimitScope, Limits, Setting};
use crate::budget::meter::CostSource;
use crate::decision::{ClosedRule, ParentOutcome, RouteFault, RouteFragment};
use crate::policies::attachment::spec::INVALID;
use crate::policies::enforcement::{FailClosedCause, FailClosedScope};
use crate::routes::reason::LIMIT_EXCEEDED;

/// A cost above a limit.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Overrun {
    pub(crate) scope: LimitScope,
    pub(crate) quantity: Quantity,
    pub(crate) cost: Cost,
    pub(crate) limits: Limits,
}

impl Overrun {
    /// The message, in which `subject` has the cost, and `advice` is how to lower it.
    pub(crate) fn message(self, subject: &str, advice: &str) -> String {
        let Self {
            scope,
            quantity,
            cost,
            limits,
        } = self;
        let show = |cost: Cost| quantity.show(cost.get(quantity));
        let limit = match scope {
            LimitScope::Route => format!("but the limit for one Route is {}", show(limits.route)),
            LimitScope::Namespace => {
                format!(
                    "more than older objects leave of the namespace's limit of {}",
                    show(limits.namespace)
                )
            }
        };
        format!(
            "{subject} needs at least {} of {}, {limit}. {advice}, or ask an administrator to raise the annotation {} \
             of the GatewayClass",
            show(cost),
            quantity.noun(),
            Setting::of(scope, quantity).annotation
        )
    }
}

/// Replaces what was decided about the rules with the refusal. A policy on the Route is refused if it is the largest
/// `source`. An inherited policy isn't, because it serves other teams too.
pub(super) fn record(resources: &Resources, fragment: &mut RouteFragment, overrun: Overrun, source: &CostSource) {
    let subject = format!("{} {}", fragment.kind.kind(), fragment.key);
    let message = overrun.message(&subject, &advice(source));
    let path = path(resources, source);
    let cause = match source {
        CostSource::OwnPolicy(policy, _) => Some(refuse_policy(
            fragment,
            policy,
            &Diagnostic::new(path.clone(), INVALID, message.clone()),
        )),
        _ => None,
    };

    for parent in &mut fragment.parents {
        let ParentOutcome::Ours { listeners, .. } = &mut parent.outcome else {
            continue;
        };
        let Some(cause) = &cause else {
            parent.faults = vec![RouteFault::accepted(path.clone(), LIMIT_EXCEEDED, message.clone())];
            parent.dropped_rules = (0..parent.rules).collect();
            continue;
        };
        for listener in listeners.iter_mut().filter(|listener| listener.is_attached()) {
            listener.closed = (0..parent.rules)
                .map(|rule| ClosedRule {
                    rule,
                    because: cause.clone(),
                })
                .collect();
        }
    }
}

fn refuse_policy(fragment: &mut RouteFragment, policy: &RawId, fault: &Diagnostic) -> FailClosedCause {
    for decision in &mut fragment.policies {
        if decision.policy == *policy {
            decision.faults = vec![fault.clone()];
        }
    }
    FailClosedCause::because_of(policy, FailClosedScope::Routes, fault)
}

fn advice(source: &CostSource) -> String {
    let largest = match source {
        CostSource::Rules => return "Use fewer matches, hostnames or listeners".to_owned(),
        CostSource::BackendTls => return "Use smaller CA bundles for the backends, or fewer backendRefs".to_owned(),
        CostSource::BackendEndpoints => return "Use Backends with fewer endpoints, or fewer backendRefs".to_owned(),
        CostSource::InheritedPolicy(policy) => format!("The inherited {policy}"),
        _ => "This field".to_owned(),
    };
    format!(
        "{largest} is the largest part, and is copied for each match, hostname and listener. Make it smaller, use \
         fewer of those"
    )
}

fn path(resources: &Resources, source: &CostSource) -> FieldPath {
    let in_rule = |field: &str, rule: &usize| FieldPath::field(field).within_item("rules", *rule).within("spec");
    match source {
        CostSource::Rules | CostSource::BackendEndpoints | CostSource::BackendTls | CostSource::InheritedPolicy(_) => {
            FieldPath::field("rules").within("spec")
        }
        CostSource::Annotations => FieldPath::field("annotations").within("metadata"),
        CostSource::Matches(rule) => in_rule("matches", rule),
        CostSource::Filters(rule) => in_rule("filters", rule),
        CostSource::Backends(rule) => in_rule("backendRefs", rule),
        CostSource::OwnPolicy(id, field) => match resources.raw_objects().with_id(id) {
            Some(policy) => policy_path(policy, field),
            None => FieldPath::field("spec"),
        },
    }
}

/// The field of `policy` that became `ir_field`. The IR has the same names, some of them in the plural.
pub(crate) fn policy_path(policy: &RawObject, ir_field: &str) -> FieldPath {
    for field in [ir_field, ir_field.trim_end_matches('s')] {
        if policy.spec.get(field).is_some() {
            return FieldPath::field(field).within("spec");
        }
    }
    FieldPath::field("spec")
}
