//! Finds the routes with a protected rule that an open rule has begun to outrank. No IO.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use gateway_evidence::requests::RuleId;
use gateway_findings::catalogue::OUTRANKED_BY_OPEN_RULE;
use gateway_findings::suppression::suppresses;
use gateway_pipeline::PipelineOutput;
use gateway_reports::outranking::{conditional_routes, way_around};
use gateway_translate::engine::assembly::RouteId;

/// Each outranked route, with the IR name of each listener at which that is so.
#[derive(Debug, Default)]
pub(crate) struct OutrankedRoutes(BTreeSet<(RouteId, Arc<str>)>);

impl OutrankedRoutes {
    /// Examines the `changed` listeners. Returns a message for each newly outranked route that doesn't acknowledge it.
    pub(crate) fn update(
        &mut self,
        changed: &BTreeSet<Arc<str>>,
        outcome: &PipelineOutput,
    ) -> BTreeMap<RouteId, String> {
        let known: BTreeSet<RouteId> = self.0.iter().map(|(id, _)| id.clone()).collect();
        self.0.retain(|(_, listener)| !changed.contains(listener));

        let code = OUTRANKED_BY_OPEN_RULE.code();
        let is_acknowledged = |id: &RouteId| {
            let metadata = outcome.resources.metadata(id.kind.kind(), &id.key);
            metadata.is_some_and(|metadata| suppresses(metadata, &code))
        };
        let mut messages = BTreeMap::new();
        for listener in outcome.translation.xds.values().flat_map(|xds| &xds.http) {
            let Some(name) = changed.get(listener.core.name.as_str()) else {
                continue;
            };
            let open = conditional_routes(listener);
            if open.is_empty() {
                continue;
            }
            for (rank, protected) in listener.routes.iter().enumerate() {
                if let Some(way) = way_around(&open, protected, rank)
                    && let Some((id, rule)) = RuleId::parse(&protected.name)
                    && !is_acknowledged(&id)
                {
                    if !known.contains(&id) {
                        let fix = OUTRANKED_BY_OPEN_RULE.fix;
                        let message = format!("Rule {rule} restricts access, but {way} ({code}). {fix}");
                        messages.entry(id.clone()).or_insert(message);
                    }
                    self.0.insert((id, Arc::clone(name)));
                }
            }
        }
        messages
    }
}
