//! Decides which problems may be untrue because their source doesn't show something.
//!
//! A problem has `lookups`, and a source has gaps (`sources`). [`under`] intersects them for every command.

pub(crate) mod lookups;
mod settings;
mod sources;

use gateway_api::kubernetes::metadata::ObjectKey;
use gateway_findings::catalogue::NO_ROUTES;
use gateway_findings::problem::{LayerResult, Problem};
use gateway_findings::report::{LayerName, ReportedObject, Verdict};

pub use self::sources::{Gap, GapResponse};
use crate::facts::ExplainContext;
use crate::facts::sources::Unknowns;

/// The gap that `problem` rests on, in the answer about `subject` below `gateways`. Of several, the strongest and nearest.
pub fn under(
    context: &ExplainContext<'_>,
    subject: &ReportedObject,
    gateways: &[ObjectKey],
    problem: &Problem,
) -> Option<Gap> {
    let unknowns = &context.sources.unknowns;
    if context.cluster_read().is_none() && *unknowns == Unknowns::default() {
        return None;
    }
    let mut gaps = Vec::new();
    for lookup in lookups::of(context, subject, gateways, problem) {
        gaps.extend(sources::of_cluster(context, problem, &lookup));
        gaps.extend(sources::of_files(unknowns, problem, &lookup));
    }
    gaps.into_iter().min_by_key(|gap| gap.response)
}

/// The `layers` of `subject`, with the problems that rest on a gap of files withdrawn or made warnings. A layer that had no
/// other error is unknown. In a cluster, `direct::reconcile` asks the statuses instead.
pub fn apply(context: &ExplainContext<'_>, subject: &ReportedObject, mut layers: Vec<LayerResult>) -> Vec<LayerResult> {
    if context.sources.unknowns == Unknowns::default() {
        return layers;
    }
    let mut earlier: Option<Gap> = None;
    for layer in &mut layers {
        let gap = respond(context, subject, layer, earlier.as_ref());
        if let Some(gap) = gap
            && layer.verdict == Verdict::No
        {
            layer.problems.sort_by_key(Problem::traffic_severity);
            match layer.problems.iter().find(|problem| problem.breaks_layer()) {
                Some(error) => layer.summary.clone_from(&error.cause),
                None => make_unknown(layer, &gap.why),
            }
            earlier = Some(gap);
        } else if layer.name == LayerName::Ir
            && layer.verdict == Verdict::Yes
            && let Some(route) = context.sources.unknowns.approximation_of(subject)
        {
            make_unknown(layer, &route.reason);
        }
    }
    layers
}

fn make_unknown(layer: &mut LayerResult, why: &str) {
    *layer = LayerResult {
        problems: std::mem::take(&mut layer.problems),
        ..LayerResult::unknown(layer.name, why)
    };
}

/// Withdraws and weakens the problems of `layer`. Returns the gap that took an error away, as `earlier` did in another.
fn respond(
    context: &ExplainContext<'_>,
    subject: &ReportedObject,
    layer: &mut LayerResult,
    earlier: Option<&Gap>,
) -> Option<Gap> {
    let mut under_errors = Vec::new();
    for mut problem in std::mem::take(&mut layer.problems) {
        let gap = match earlier {
            // That nothing is programmed follows from the earlier error.
            Some(earlier) if problem.code == NO_ROUTES => Some(GapResponse::Withdraw.because(&earlier.why)),
            _ => under(context, subject, &[], &problem),
        };
        let Some(gap) = gap.filter(|gap| gap.response != GapResponse::AskStatus) else {
            layer.problems.push(problem);
            continue;
        };
        if problem.is_error() {
            under_errors.push(gap.clone());
        }
        if gap.response == GapResponse::Warn {
            problem.weaken(&gap.why);
            layer.problems.push(problem);
        }
    }
    under_errors.into_iter().min_by_key(|gap| gap.response)
}
