//! The events for the listeners that a change drains. They concern every Route that loses connections.

use std::collections::BTreeSet;
use std::sync::Arc;

use gateway_api::kinds::ObjectKind;
use gateway_evidence::history::EventDetail;
use gateway_evidence::requests::RuleId;
use gateway_findings::words::list;
use gateway_pipeline::drains::{GatewayDrain, published};

use super::concerned::{Concerned, Transition};
use super::detect::DetectedChange;

pub(super) fn detect_drains(transition: Transition<'_>) -> Vec<DetectedChange> {
    let mut changes = Vec::new();
    for ir_key in transition.after.snapshots.keys() {
        for GatewayDrain {
            gateway,
            listeners,
            routes,
        } in published(transition.before, transition.after, ir_key)
        {
            let routes: BTreeSet<_> = routes.iter().filter_map(|name| RuleId::route(name)).collect();
            let noun = if listeners.len() == 1 { "listener" } else { "listeners" };
            changes.push(DetectedChange {
                kind: ObjectKind::Gateway,
                key: gateway,
                detail: EventDetail::drain(format!("{noun} {}", list(&listeners, "and"))),
                concerned: Concerned {
                    fleets: vec![Arc::clone(ir_key)],
                    routes: Some(routes.into_iter().collect()),
                },
            });
        }
    }
    changes
}
