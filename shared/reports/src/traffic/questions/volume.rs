//! The problem for steady traffic that has stopped.

use gateway_evidence::questions::describe_rate;
use gateway_findings::catalogue::TRAFFIC_STOPPED;
use gateway_findings::problem::Problem;
use gateway_findings::report::ReportedObject;
use gateway_findings::words::age;

use super::past::RuleTraffic;

/// The problem on `route`, if the requests or connections of one of its rules have stopped. `what` names them.
pub(in crate::traffic) fn problem(route: ReportedObject, what: &str, traffic: &RuleTraffic<'_>) -> Option<Problem> {
    let series = traffic.whole();
    let drop = traffic.judge.stopped_traffic(&series, traffic.last_request?)?;
    let before = describe_rate(drop.before);
    let cause = if drop.after > 0.0 {
        format!("{what} fell from {before} to {}", describe_rate(drop.after))
    } else {
        let silence = age(series.now.saturating_sub(drop.onset / 1000));
        format!("no {what} have arrived for {silence}, after a steady {before}")
    };
    let problem = TRAFFIC_STOPPED
        .problem(route, cause)
        .fix("check DNS, the load balancer and the clients")
        .fix("check whether another Route takes the traffic: `kubectl gateway trace URL`");
    Some(traffic.with_onset(problem, drop.onset))
}
