//! Says for which fleets an object is quarantined.

use gateway_findings::report::{Fact, ReportedObject};

use crate::facts::ExplainContext;

/// The label of a fact whose text is the IR key of such a fleet. Support bundles have no other record of it.
pub const QUARANTINED_FOR: &str = "quarantined for";

/// One fact for each fleet that is served without a part of `subject`.
pub(crate) fn facts(context: &ExplainContext<'_>, subject: &ReportedObject) -> Vec<Fact> {
    let mut facts = Vec::new();
    for (ir_key, object) in context.outcome.resources.fleet_versions() {
        if object.kind() == subject.kind && object.key() == subject.object_key() {
            facts.push(Fact::new(QUARANTINED_FOR, &**ir_key));
        }
    }
    facts
}
