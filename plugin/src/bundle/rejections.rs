//! What Envoy or the agent had rejected when a bundle was made. Only the recorded reports show it.

use std::collections::BTreeMap;

use gateway_api::kubernetes::metadata::{AdmissionError, ObjectKey};
use gateway_findings::columns::{FindingTraits, RequestEffect};
use gateway_findings::link::FleetQuarantine;
use gateway_findings::report::Report;
use gateway_resources::Resources;
use gateway_trace::report::Trace;

/// The rejections in a bundle, by the kind and key of their objects.
#[derive(Default)]
pub(super) struct RecordedRejections {
    quarantined: BTreeMap<(String, ObjectKey), Vec<FleetQuarantine>>,
    /// The objects that were served with an earlier configuration, each with the cause and its code.
    outdated: BTreeMap<(String, ObjectKey), String>,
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
            if !report.quarantine.is_empty() {
                rejections.quarantined.insert(id, report.quarantine.clone());
            }
        }
        rejections
    }

    /// Marks the quarantined Routes and policies, as the agent does before it translates them.
    pub(super) fn mark(&self, resources: &mut Resources) {
        for ((kind, key), entries) in &self.quarantined {
            let Some(object) = resources.get(kind, key) else {
                continue;
            };
            for FleetQuarantine { fleet, path, message } in entries {
                let marked = object.clone().with_rejection(AdmissionError {
                    path: path.clone().unwrap_or_default(),
                    message: message.clone(),
                });
                match fleet {
                    Some(ir_key) => resources.insert_for_fleet(&ir_key.as_str().into(), marked),
                    None => resources.insert(marked),
                }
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
