//! Tells the judge of a rule or listener what its intervals don't show.

use gateway_api::kubernetes::metadata::Object as _;
use gateway_evidence::history::{EventKind, HistoryEvent, Interval, TrafficHistory};
use gateway_evidence::judge::TrafficJudge;
use gateway_evidence::requests::{RuleId, WINDOW_SECONDS};

use crate::facts::ExplainContext;

/// The judge of the rule or listener `id`, which these `events` concerned and which has these `intervals`.
pub(in crate::traffic) fn judge(
    context: &ExplainContext<'_>,
    history: Option<&TrafficHistory>,
    id: &RuleId,
    events: &[&HistoryEvent],
    intervals: &[Interval],
) -> TrafficJudge {
    let mut edits = Vec::new();
    let mut rollouts = Vec::new();
    for event in events {
        if event
            .routes
            .as_ref()
            .is_some_and(|routes| TrafficJudge::is_own_change(routes.len()))
        {
            match event.detail.kind() {
                EventKind::Endpoints { .. } => rollouts.push(event.at / 1000),
                kind if kind.is_of_proxies() => {}
                _ => edits.push(event.at / 1000),
            }
        }
    }
    let complete_since = history.map_or(0, |history| history.since / 1000);
    let was_under_way = intervals
        .first()
        .is_some_and(|first| first.start < complete_since + WINDOW_SECONDS);
    TrafficJudge {
        // Not the queried Routes: a verdict doesn't depend on the query.
        routes: context.outcome.translation.routes.len(),
        has_unseen_past: was_under_way && created(context, id).is_some_and(|created| created < complete_since),
        ignores_extra_requests: false,
        edits,
        rollouts,
        complete_since,
    }
}

/// When the Route of the rule `id`, or else the first Gateway of its fleet, was created, in seconds since 1970.
fn created(context: &ExplainContext<'_>, id: &RuleId) -> Option<u64> {
    let resources = &context.outcome.resources;
    let metadata = if let Some(route) = RuleId::route(&id.rule) {
        resources.metadata(route.kind.kind(), &route.key)
    } else {
        let fleet = context.outcome.translation.fleets.get(&id.ir_key)?;
        resources.metadata("Gateway", &fleet.gateways.first()?.gateway.key())
    };
    u64::try_from(metadata?.creation_timestamp?.unix_seconds()).ok()
}
