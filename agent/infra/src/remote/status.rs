//! What the provider has confirmed, for the status of Gateways and for `explain`.

use std::collections::BTreeMap;
use std::sync::Arc;

use gateway_agent_support::program::tasks::Tasks;
use gateway_agent_support::program::waiting::changed;
use gateway_api::status::live::LiveFleets;
use tokio::sync::watch;

/// The message for a fleet whose request has had no response.
pub const UNCONFIRMED: &str = "the remote infrastructure provider has not confirmed the proxies yet";

/// The result of each fleet's last request, by IR key. A fleet that is missing is unconfirmed.
pub type RemoteResults = BTreeMap<Arc<str>, Result<(), String>>;

/// A watch of the results. It is `None` on a replica that doesn't lead, and during the first requests of a new leader.
pub type RemoteStatus = watch::Receiver<Option<Arc<RemoteResults>>>;

type LiveFleetsWatch = watch::Receiver<Option<Arc<LiveFleets>>>;

/// Adds the provider's results to the `observed` Services of fleets. The watch is `None` until both are known, so that
/// a new leader doesn't revert the statuses that the previous one wrote.
pub fn with_results(mut observed: LiveFleetsWatch, mut status: RemoteStatus, tasks: &Tasks) -> LiveFleetsWatch {
    let (publish, live) = watch::channel(None);
    tasks.spawn_endless("remote infrastructure status", async move {
        loop {
            let fleets = observed.borrow_and_update().clone();
            let results = status.borrow_and_update().clone();
            let live = match (fleets, results) {
                (Some(fleets), Some(results)) => Some(Arc::new(merged(&fleets, &results))),
                _ => None,
            };
            publish.send_replace(live);
            tokio::select! {
                () = changed(&mut observed) => {}
                () = changed(&mut status) => {}
            }
        }
    });
    live
}

fn merged(observed: &LiveFleets, results: &RemoteResults) -> LiveFleets {
    let mut live = observed.clone();
    for (key, fleet) in &mut live {
        match results.get(key) {
            Some(Ok(())) => {}
            Some(Err(error)) => fleet.problem = Some(error.clone()),
            None => fleet.problem = Some(UNCONFIRMED.to_owned()),
        }
    }
    live
}

#[cfg(test)]
mod tests {
    use gateway_api::status::live::LiveFleet;

    use super::*;

    #[test]
    fn only_a_confirmed_fleet_has_no_problem() {
        let observed = ["a", "b", "c"].map(|key| (Arc::from(key), LiveFleet::default())).into();
        let results = [("a".into(), Ok(())), ("b".into(), Err("no quota".to_owned()))].into();
        let live = merged(&observed, &results);
        let problems: Vec<_> = live.values().map(|fleet| fleet.problem.as_deref()).collect();
        assert_eq!(problems, [None, Some("no quota"), Some(UNCONFIRMED)]);
    }
}
