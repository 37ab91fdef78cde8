//! What Envoy or the agent had rejected when a bundle was made. Only the recorded reports show it.

use std::collections::BTreeMap;
use std::sync::Arc;

use gateway_api::kubernetes::metadata::{AdmissionError, ObjectKey};
use gateway_findings::columns::{FindingTraits, RequestEffect};
use gateway_findings::report::{LayerName, Report};
use gateway_reports::quarantine::QUARANTINED_FOR;
use gateway_resources::Resources;
use gateway_trace::report::Trace;

/// How the agents of all releases begin the error of a quarantined object. A bundle has no other record of it.
const QUARANTINE_MESSAGE: &str = "rejected by Envoy: ";

/// The rejections in a bundle, by the kind and key of their objects.
#[derive(Default)]
pub(super) struct RecordedRejections {
    quarantined: BTreeMap<(String, ObjectKey), RecordedQuarantine>,
    /// The objects that were served with an earlier configuration, each with the cause and its code.
    outdated: BTreeMap<(String, ObjectKey), String>,
}

struct RecordedQuarantine {
    error: AdmissionError,
    /// The fleets for which it holds. Agents that name none quarantine an object for all fleets.
    ir_keys: Vec<Arc<str>>,
}

impl RecordedRejections {
    pub(super) fn of(reports: &[Report]) -> Self {
        let mut rejections = Self::default();
        for report in reports {
            let id = (report.object.kind.clone(), report.object.object_key());
            let mut findings = report.layers.iter().flat_map(|layer| &layer.findings);
            if let Some(finding) = findings
                .find(|finding| FindingTraits::of_code(&finding.code).means(RequestEffect::EarlierVersionServes))
            {
                rejections
                    .outdated
                    .insert(id.clone(), format!("{} ({})", finding.cause, finding.code));
            }
            if let Some(error) = quarantine_error(report) {
                let facts = report.layers.iter().flat_map(|layer| &layer.evidence);
                let fleets = facts.filter(|fact| fact.label == QUARANTINED_FOR);
                let ir_keys = fleets.map(|fact| fact.text.as_str().into()).collect();
                rejections.quarantined.insert(id, RecordedQuarantine { error, ir_keys });
            }
        }
        rejections
    }

    /// Marks the quarantined Routes and policies, as the agent does before it translates them.
    pub(super) fn mark(&self, resources: &mut Resources) {
        for ((kind, key), RecordedQuarantine { error, ir_keys }) in &self.quarantined {
            let Some(object) = resources.get(kind, key) else {
                continue;
            };
            let marked = object.with_rejection(error.clone());
            for ir_key in ir_keys {
                resources.insert_for_fleet(ir_key, marked.clone());
            }
            if ir_keys.is_empty() {
                resources.insert(marked);
            }
        }
    }

    /// Why the proxies may not have had the configuration that `trace` passes.
    pub(super) fn why_outdated(&self, trace: &Trace) -> Option<String> {
        let route = trace.winner().and_then(|winner| winner.object.as_ref());
        let cause = match route {
            Some(route) => self.outdated.get(&(route.kind.clone(), route.object_key()))?,
            // The earlier version of any of them may have taken the request.
            None => self.outdated.values().next()?,
        };
        Some(format!(
            "the proxies had an earlier configuration, which the bundle lacks: {cause}"
        ))
    }
}

/// The error with which the object of `report` was quarantined.
fn quarantine_error(report: &Report) -> Option<AdmissionError> {
    let mut errors = Vec::new();
    let translated = report.layers.iter().filter(|layer| layer.name <= LayerName::Ir);
    for finding in translated.flat_map(|layer| &layer.findings) {
        if finding.object.kind == report.object.kind
            && finding.object.key() == report.object.key()
            && let Some((_, nack)) = finding.cause.split_once(QUARANTINE_MESSAGE)
        {
            errors.push(AdmissionError {
                path: finding.path.clone().unwrap_or_default(),
                message: format!("{QUARANTINE_MESSAGE}{nack}"),
            });
        }
    }

    let mut error = errors.pop()?;
    // A Route that is rejected as a whole has a finding for each rule.
    if errors.iter().any(|other| other.path != error.path) {
        error.path.clear();
    }
    Some(error)
}
