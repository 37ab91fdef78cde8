//! Says for which fleets an object is quarantined.

use gateway_findings::link::FleetQuarantine;
use gateway_findings::report::{Fact, ReportedObject};

use crate::facts::ExplainContext;

/// One entry for each fleet that is served without a part of `subject`.
pub(crate) fn of_object(context: &ExplainContext<'_>, subject: &ReportedObject) -> Vec<FleetQuarantine> {
    let mut entries = Vec::new();
    for (ir_key, object) in context.outcome.resources.fleet_versions() {
        if object.kind() == subject.kind
            && object.key() == subject.object_key()
            && let Some(refusal) = &object.metadata().refused
        {
            entries.push(FleetQuarantine {
                fleet: Some(ir_key.to_string()),
                path: Some(refusal.path.clone()).filter(|path| !path.is_empty()),
                message: refusal.message.clone(),
            });
        }
    }
    entries
}

/// The lines of evidence that name the fleets of `entries`.
pub(crate) fn facts(entries: &[FleetQuarantine]) -> impl Iterator<Item = Fact> {
    let fleets = entries.iter().filter_map(|entry| entry.fleet.as_deref());
    fleets.map(|fleet| Fact::new("quarantined for", fleet))
}
