//! Turns the history of a rule or listener into incidents. The open ones are the problems of its verdict.

mod recorded;

use gateway_evidence::history::TrafficHistory;
use gateway_evidence::incidents::TrafficSymptom;
use gateway_evidence::requests::{RuleId, RuleRequests, WINDOW_SECONDS};
use gateway_findings::catalogue::{ENDPOINT_FAILS, NOT_RECOVERED};
use gateway_findings::report::Severity;

use self::recorded::PresentRule;
use super::problems::rule_problems;
use super::questions::past::RuleTraffic;
use crate::facts::ExplainContext;
use crate::facts::traffic::RuleProblem;

/// A period in which the traffic of a rule or listener had a problem. Times are in seconds since 1970.
#[derive(Clone, Debug)]
pub struct TrafficIncident {
    /// When it began.
    pub start: u64,
    /// When it ended; `None` while it is open.
    pub end: Option<u64>,
    /// An error for an outage, and a remark for stray errors and for what is acknowledged.
    pub level: Severity,
    /// The requests that it affects, if the history shows them.
    pub symptom: Option<TrafficSymptom>,
    /// Its cause and fixes; `None` at a listener, and if the rule no longer exists.
    pub cause: Option<RuleProblem>,
}

/// The incidents of the rule or listener `id` that are open, or that ended after the second `from`.
pub fn incidents(
    context: &ExplainContext<'_>,
    history: &TrafficHistory,
    id: &RuleId,
    from: u64,
) -> Vec<TrafficIncident> {
    let rule = PresentRule::find(context, id);
    let idle = RuleRequests::default();
    let settings = rule.as_ref().map(PresentRule::settings).unwrap_or_default();
    let traffic = RuleTraffic::in_history(context, Some(history), id, &idle, settings);
    let (Some(first), Some(last)) = (traffic.whole().intervals.first(), traffic.whole().intervals.last()) else {
        return Vec::new();
    };

    let open = open_incidents(context, id, first.start);
    let has_verdict = rule.is_some() && context.live.is_some_and(|live| live.requests.is_some());
    let is_rule = RuleId::route(&id.rule).is_some();
    let mut all = Vec::new();
    for recorded in traffic.recorded_incidents(is_rule, from) {
        let is_same = |open: &TrafficIncident| {
            open.start < recorded.end && open.symptom.is_some_and(|symptom| symptom.covers(recorded.symptom))
        };
        if open.iter().any(is_same) {
            continue;
        }
        let reaches_present = recorded.end >= last.end() && recorded.end + WINDOW_SECONDS > history.now / 1000;
        let is_open = !has_verdict && reaches_present && recorded.level != Severity::Info;
        let cause = rule.as_ref().and_then(|rule| rule.cause(&traffic, &recorded));
        all.push(TrafficIncident {
            start: recorded.start,
            end: (!is_open).then_some(recorded.end),
            level: cause.as_ref().map_or(recorded.level, |cause| cause.problem.severity),
            symptom: Some(recorded.symptom),
            cause,
        });
    }
    all.extend(open);
    all
}

/// The problems of the verdict on the rule `id`, one for each symptom. Its history begins at the second `earliest`.
fn open_incidents(context: &ExplainContext<'_>, id: &RuleId, earliest: u64) -> Vec<TrafficIncident> {
    let index = RuleId::parse(&id.rule).map_or(0, |(_, index)| index);
    let of_route = RuleId::route(&id.rule).and_then(|route| rule_problems(context).get(&route));
    let mut open: Vec<TrafficIncident> = Vec::new();
    for found in of_route.into_iter().flatten() {
        let is_of_rule = found.ir_key == id.ir_key && found.rule == index;
        let is_new = match found.symptom {
            Some(_) => open.iter().all(|known| known.symptom != found.symptom),
            // Those two add to an incident of failures.
            None => found.problem.since.is_some() && ![ENDPOINT_FAILS, NOT_RECOVERED].contains(&found.problem.code),
        };
        if is_of_rule && is_new {
            open.push(TrafficIncident {
                start: found
                    .problem
                    .since
                    .map_or(earliest, |since| since.unix_seconds().unsigned_abs()),
                end: None,
                level: found.problem.severity,
                symptom: found.symptom,
                cause: Some(found.clone()),
            });
        }
    }
    open
}
