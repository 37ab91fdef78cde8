//! Reports in a route's status the rules that translated but that Envoy would reject. They return 500 or, on non-HTTP
//! routes, close connections.

use std::collections::BTreeMap;

use gateway_api::gateway_api::route_status::RouteStatus;
use gateway_api::kubernetes::metadata::ObjectKey;
use gateway_api::status::{false_condition, is_true, set, true_condition};
use gateway_ir::build_report::RefusedRule;

use crate::decision::{RouteFragment, RouteKind};
use crate::engine::assembly::RouteId;
use crate::routes::reason::UNSUPPORTED_VALUE;
use crate::routes::rules::rule_of;

/// The route that a rule belongs to.
pub(super) fn owner(rule: &RefusedRule) -> Option<RouteId> {
    let mut parts = rule.route.split('/');
    let kind = parts.next()?;
    let namespace = parts.next()?;
    let name = parts.next()?;
    let kind = RouteKind::ALL
        .into_iter()
        .find(|candidate| candidate.kind().eq_ignore_ascii_case(kind))?;
    Some(RouteId {
        kind,
        key: ObjectKey::new(namespace, name),
    })
}

/// Reports the route's `refused` rules under each parent that accepts the route.
pub(super) fn add(status: &mut RouteStatus, fragment: &RouteFragment, refused: &[RefusedRule]) {
    let own = refused
        .iter()
        .filter(|rule| owner(rule).is_some_and(|owner| owner.kind == fragment.kind && owner.key == fragment.key));
    // A non-HTTP route is treated as a single rule.
    let is_one = !matches!(fragment.kind, RouteKind::Http | RouteKind::Grpc);
    let rule = |rule: &RefusedRule| if is_one { Some(0) } else { rule_of(&rule.route) };
    let rules: BTreeMap<usize, &str> = own.filter_map(|it| Some((rule(it)?, &*it.message))).collect();
    let Some(first) = rules.values().next() else { return };
    let all = is_one || fragment.parents.iter().all(|parent| parent.rules == rules.len());
    for conditions in status.parents.iter_mut().map(|parent| &mut parent.conditions) {
        if !is_true(conditions, "Accepted") {
            continue;
        }
        set(
            conditions,
            if all {
                false_condition("Accepted", UNSUPPORTED_VALUE, *first, fragment.generation)
            } else {
                let message = format!("Rules {:?} return 500. {first}", rules.keys().collect::<Vec<_>>());
                true_condition("PartiallyInvalid", UNSUPPORTED_VALUE, message, fragment.generation)
            },
        );
    }
}
