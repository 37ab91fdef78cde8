//! Finds requests that wait in the proxy because a circuit breaker allows no other connection.

use gateway_evidence::admin::load::ClusterLoad;
use gateway_evidence::requests::WINDOW_SECONDS;
use gateway_findings::catalogue;

use super::users::{BackendProblem, ClusterUser, Past, describe_backends, only_backend};
use crate::traffic::limits;

/// The shortest queue that is reported.
const MIN_QUEUED: u64 = 2;
/// The shortest mean wait that is reported, in milliseconds.
const MIN_WAIT: u64 = 100;
/// The mean wait needs this many requests.
const MIN_REQUESTS: u64 = 5;

/// The problem for the requests of `user` that queue, if that adds at least half to their time.
pub(super) fn problem(user: &ClusterUser<'_>, load: &ClusterLoad) -> Option<BackendProblem> {
    let rule = user.rule.as_ref()?;
    let queued = load.lasting.map_or(0, |lasting| lasting.queued_at_limit);
    let is_long = queued >= MIN_QUEUED && queued.saturating_mul(2) >= load.in_flight;
    // Without an overflow, the time went into setting up connections.
    let wait = if load.has_overflowed && user.service.is_none() {
        recent_wait(&user.past())
    } else {
        None
    };

    let names = describe_backends(&user.backends());
    let waiting = if is_long {
        format!("{queued} requests wait for a connection to {names}")
    } else if wait.is_some() {
        format!("requests wait for a connection to {names}")
    } else {
        return None;
    };

    let definition = catalogue::REQUESTS_QUEUE;
    let limit = load.max_connections;
    let mut problem = if let Some(service) = &user.service {
        let (owner, path) = service.owner(rule);
        let cause = format!("{waiting}: its circuitBreaker.maxConnections is {limit}");
        let fix = format!("raise `backendSettings.circuitBreaker.maxConnections` in `{path}` of {owner}");
        definition.problem(owner, cause).at(path).fix(fix)
    } else {
        // The requests of another Route may have taken the connections.
        let backend = if user.shares_cluster() {
            only_backend(&user.backends())
        } else {
            None
        };
        limits::connection_limit(
            definition,
            rule,
            user.cluster,
            load,
            &waiting,
            backend.unwrap_or_else(|| user.subject()),
        )
    };

    if let Some((queue, backend)) = wait {
        let times = format!("{queue} ms in the queue and {backend} ms in the backend, on average");
        problem = problem.fact("time", times);
    }
    let problem = user.with_sharing_note(problem);
    // The backend isn't to blame.
    Some((problem.fix(format!("make {names} respond sooner")), None))
}

/// The mean milliseconds of recent requests in the queue and in the backend, if the former matter.
fn recent_wait(past: &Past) -> Option<(u64, u64)> {
    let (recent, _) = past.within(WINDOW_SECONDS * 1000);
    let requests = recent.latencies.count();
    let queue = recent.time.queue.checked_div(requests.estimated)?;
    let backend = recent.time.backend.checked_div(requests.estimated)?;
    let matters = requests.logged >= MIN_REQUESTS && queue >= MIN_WAIT && queue.saturating_mul(2) >= backend;
    matters.then_some((queue, backend))
}
