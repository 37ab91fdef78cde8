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
    let messages = messages_by_rule(fragment, refused);
    let Some(first_message) = messages.values().next() else {
        return;
    };

    let all_refused = !fragment.kind.is_http() || fragment.parents.iter().all(|parent| parent.rules == messages.len());
    let condition = if all_refused {
        false_condition("Accepted", UNSUPPORTED_VALUE, *first_message, fragment.generation)
    } else {
        let rules: Vec<&usize> = messages.keys().collect();
        let message = format!("Rules {rules:?} return 500. {first_message}");
        true_condition("PartiallyInvalid", UNSUPPORTED_VALUE, message, fragment.generation)
    };

    for parent in &mut status.parents {
        if is_true(&parent.conditions, "Accepted") {
            set(&mut parent.conditions, condition.clone());
        }
    }
}

/// The messages of the `refused` rules that belong to the route, by rule index.
fn messages_by_rule<'r>(fragment: &RouteFragment, refused: &'r [RefusedRule]) -> BTreeMap<usize, &'r str> {
    let mut messages = BTreeMap::new();
    for rule in refused {
        // Comparing the name first saves an allocation for each rule of another route.
        let has_name = rule.route.split('/').nth(2) == Some(&*fragment.key.name);
        let belongs_to_route =
            has_name && owner(rule).is_some_and(|id| id.kind == fragment.kind && id.key == fragment.key);
        if !belongs_to_route {
            continue;
        }
        // A non-HTTP route is treated as a single rule.
        let index = if fragment.kind.is_http() {
            rule_of(&rule.route)
        } else {
            Some(0)
        };
        if let Some(index) = index {
            messages.insert(index, &*rule.message);
        }
    }
    messages
}
