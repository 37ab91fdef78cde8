//! Closes the routes of a listener that a field unknown to this version covers.
//!
//! The listener is still served. Without it, requests for its hostname would go to a less specific listener on the same
//! port, which the field doesn't protect.

use gateway_api::gateway_api::gateway::Gateway;
use gateway_api::kinds::ObjectKind;
use gateway_api::kubernetes::condition::Condition;
use gateway_api::kubernetes::metadata::Object as _;
use gateway_api::status;
use gateway_api::unknown_fields::message;

use super::parents::ListenerParent;
use crate::parent::ParentKind;
use crate::policies::enforcement::{FailClosedCause, FailClosedOwner, FailClosedScope};

/// Why listener `index` of `parent` fails closed: an unknown field of that listener, of `parent` as a whole, or of
/// `gateway` as a whole.
pub(super) fn fail_closed_cause(
    gateway: &Gateway,
    parent: &ListenerParent<'_>,
    index: usize,
) -> Option<FailClosedCause> {
    let kind = match parent.name.kind {
        ParentKind::Gateway => ObjectKind::Gateway,
        ParentKind::ListenerSet => ObjectKind::ListenerSet,
    };
    let (by, field) = match parent.metadata.unknown_fields.covering("listeners", Some(index)) {
        Some(field) => (FailClosedOwner::Parent(kind, parent.name.key.clone()), field),
        None => {
            let field = gateway.metadata.unknown_fields.covering("listeners", None)?;
            (FailClosedOwner::Parent(ObjectKind::Gateway, gateway.key()), field)
        }
    };
    Some(FailClosedCause {
        by,
        field: field.to_owned(),
        covered: FailClosedScope::Routes,
        fault: None,
    })
}

/// Reports `cause` in the listener's conditions.
pub(super) fn report(cause: &FailClosedCause, conditions: &mut Vec<Condition>, generation: i64) {
    let message = format!(
        "{}, {}: {}",
        cause.by,
        cause.field,
        message("the listener's routes fail closed")
    );
    for (condition, reason) in [("Accepted", "UnsupportedValue"), ("Programmed", "Invalid")] {
        status::set(
            conditions,
            status::false_condition(condition, reason, message.clone(), generation),
        );
    }
}
