//! Statuses of ListenerSets, derived from their listeners' conditions.
//!
//! As in Envoy Gateway, `Programmed` means that the listeners are being sent to proxies. The Gateway's status reports
//! whether the fleet runs.

use std::collections::BTreeMap;
use std::sync::Arc;

use gateway_api::gateway_api::gateway::listener_set::{ListenerSet, ListenerSetStatus};
use gateway_api::kubernetes::condition::Condition;
use gateway_api::kubernetes::metadata::Object;
use gateway_api::status::{false_condition, is_true, true_condition};

use super::gateways::listener_statuses;
use crate::engine::assembly::ListenerSummary;
use crate::fleets::fleet::GatewayContext;
use crate::parent::Parent;

const ACCEPTED: &str = "Accepted";
const PROGRAMMED: &str = "Programmed";
const LISTENERS_NOT_VALID: &str = "ListenersNotValid";

/// The status of a ListenerSet whose Gateway is `context`. `found` has the listener summaries from assembly.
pub fn listener_set_status(
    set: &ListenerSet,
    context: &GatewayContext,
    found: &BTreeMap<Arc<str>, ListenerSummary>,
) -> ListenerSetStatus {
    let generation = set.metadata.generation;
    let parent = Parent::listener_set(set.key());
    let gateway = context.parent();
    let refused = |reason: &str, message: String| ListenerSetStatus {
        conditions: [ACCEPTED, PROGRAMMED]
            .map(|it| false_condition(it, reason, message.clone(), generation))
            .into(),
        listeners: Vec::new(),
    };
    if context.failed.is_some() {
        return refused(
            "ParentNotAccepted",
            format!("{gateway} is not accepted; see its status"),
        );
    }
    if !context.has(&parent) {
        let message =
            format!("{gateway} does not allow ListenerSets from this namespace; see its spec.allowedListeners");
        return refused("NotAllowed", message);
    }
    let listeners = context.listeners_of(&parent);
    let condition = |kind: &str| -> Condition {
        match listeners.iter().filter(|it| is_true(&it.conditions, kind)).count() {
            0 => false_condition(
                kind,
                LISTENERS_NOT_VALID,
                "no listener is valid; see their conditions",
                generation,
            ),
            number if number == listeners.len() => true_condition(kind, kind, "all listeners are valid", generation),
            _ => {
                let reason = if kind == ACCEPTED { LISTENERS_NOT_VALID } else { kind };
                true_condition(
                    kind,
                    reason,
                    "some listeners are invalid; see their conditions",
                    generation,
                )
            }
        }
    };
    ListenerSetStatus {
        conditions: [ACCEPTED, PROGRAMMED].map(condition).into(),
        listeners: listener_statuses(listeners, found),
    }
}
