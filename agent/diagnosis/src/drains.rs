//! Reports each drain of a listener: in the log, in a metric, and to the Event writer.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use gateway_agent_controller::translation::LatestTranslation;
use gateway_agent_support::metrics::Metrics;
use gateway_agent_support::program::tasks::Tasks;
use gateway_agent_support::program::waiting::changed;
use gateway_agent_xds::ledger::Ledger;
use gateway_api::kubernetes::metadata::{Object as _, ObjectKey};
use gateway_findings::words::list;
use gateway_pipeline::PipelineOutput;
use gateway_pipeline::drains::{GatewayDrain, published};
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use tracing::{error, info};

/// The most drains that wait for their Event. Further ones are only logged and counted.
const QUEUE_LIMIT: usize = 1000;

/// Why a listener drains.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum DrainCause {
    /// The listener changed. Every replica sees that.
    Change,
    /// Replaced JWT filters have used up the slots of a proxy. Only the replica of that proxy sees that.
    Jwks,
}

impl DrainCause {
    const fn labels(self) -> [(&'static str, &'static str); 1] {
        match self {
            Self::Change => [("cause", "change")],
            Self::Jwks => [("cause", "jwks")],
        }
    }
}

type DrainCounts = Family<[(&'static str, &'static str); 1], Counter>;

/// A drain on one Gateway.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct ListenerDrain {
    pub(crate) gateway: ObjectKey,
    pub(crate) cause: DrainCause,
    pub(crate) note: String,
}

/// The drains that have no Event yet. Equal ones, as of several proxies, wait as one. Clones share them.
#[derive(Clone, Debug, Default)]
pub struct ListenerDrains(Arc<Mutex<BTreeSet<ListenerDrain>>>);

impl ListenerDrains {
    /// Starts following the translations and the proxies, as two of `tasks`.
    pub fn start(latest: LatestTranslation, ledger: Ledger, metrics: &Metrics, tasks: &Tasks) -> Self {
        let drains = Self::default();
        let counts = DrainCounts::default();
        // These series start at 0, so that `increase` sees their first event.
        for cause in [DrainCause::Change, DrainCause::Jwks] {
            drop(counts.get_or_create(&cause.labels()));
        }
        let help = "Times that listeners were drained, by cause";
        metrics.with_registry(|registry| registry.register("gateway_listener_drains", help, counts.clone()));

        let of_changes = drains.clone().follow_changes(latest.clone(), counts.clone());
        tasks.spawn_endless("listener drain monitor", of_changes);
        let of_proxies = drains.clone().follow_proxies(latest, ledger, counts);
        tasks.spawn_endless("filter slot monitor", of_proxies);
        drains
    }

    async fn follow_changes(self, mut latest: LatestTranslation, counts: DrainCounts) {
        let mut previous: Option<Arc<PipelineOutput>> = None;
        let mut served = BTreeSet::new();
        loop {
            let outcome = latest.borrow_and_update().as_ref().map(|new| Arc::clone(&new.outcome));
            if let Some(after) = outcome
                && let Some(before) = previous.replace(Arc::clone(&after))
            {
                served = served_fleets(&before, &served);
                let fleets = served.clone();
                let comparing = tokio::task::spawn_blocking(move || drains_between(&before, &after, &fleets));
                let found = comparing.await.unwrap_or_else(|error| {
                    error!(%error, "can't check which listeners drain");
                    Vec::new()
                });
                for drain in found {
                    info!(gateway = %drain.gateway, "{}", drain.note);
                    counts.get_or_create(&DrainCause::Change.labels()).inc();
                    self.push(drain);
                }
            }
            changed(&mut latest).await;
        }
    }

    async fn follow_proxies(self, latest: LatestTranslation, ledger: Ledger, counts: DrainCounts) {
        loop {
            // The proxy's stream has logged these.
            for (ir_key, routes) in ledger.used_up_slots().await {
                counts.get_or_create(&DrainCause::Jwks.labels()).inc();
                let Some(translated) = latest.borrow().clone() else {
                    continue;
                };
                let fleet = translated.outcome.translation.fleets.get(&ir_key);
                for context in fleet.iter().flat_map(|fleet| &fleet.gateways) {
                    self.push(ListenerDrain {
                        gateway: context.gateway.key(),
                        cause: DrainCause::Jwks,
                        note: format!(
                            "Envoy drains the listener with route configuration {routes}, because replaced JWT filters \
                             with a remote JWKS have used up its filter slots"
                        ),
                    });
                }
            }
        }
    }

    fn push(&self, drain: ListenerDrain) {
        let mut waiting = self.waiting();
        if waiting.len() < QUEUE_LIMIT {
            waiting.insert(drain);
        }
    }

    /// Removes and returns at most `limit` drains that this replica reports. What all replicas see is for the leader.
    pub(crate) fn take(&self, is_leader: bool, limit: usize) -> Vec<ListenerDrain> {
        let mut waiting = self.waiting();
        if !is_leader {
            waiting.retain(|drain| drain.cause != DrainCause::Change);
        }
        std::iter::from_fn(|| waiting.pop_first()).take(limit).collect()
    }

    fn waiting(&self) -> MutexGuard<'_, BTreeSet<ListenerDrain>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// The fleets that have had a finished snapshot, in `outcome` or as one of the `earlier` ones.
fn served_fleets(outcome: &PipelineOutput, earlier: &BTreeSet<Arc<str>>) -> BTreeSet<Arc<str>> {
    let snapshots = outcome.snapshots.iter();
    let served = snapshots.filter(|(ir_key, snapshot)| snapshot.open.is_empty() || earlier.contains(*ir_key));
    served.map(|(ir_key, _)| Arc::clone(ir_key)).collect()
}

fn drains_between(before: &PipelineOutput, after: &PipelineOutput, served: &BTreeSet<Arc<str>>) -> Vec<ListenerDrain> {
    let mut drains = Vec::new();
    for ir_key in served {
        // After a start, the agent learns of older proxies only when they connect. They never had the other listeners.
        if after.envoy_version(ir_key) < before.envoy_version(ir_key) {
            continue;
        }
        for GatewayDrain { gateway, listeners, .. } in published(before, after, ir_key) {
            let noun = if listeners.len() == 1 { "listener" } else { "listeners" };
            let mut note = format!(
                "Envoy drains {noun} {} after a change, and closes the open connections within the drain time",
                list(&listeners, "and")
            );
            if after.try_slot_inputs(ir_key).is_err() {
                note.push_str(". The Gateway has no filter slots; `kubectl gateway explain` says why");
            }
            drains.push(ListenerDrain {
                gateway,
                cause: DrainCause::Change,
                note,
            });
        }
    }
    drains
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn drain_that_all_replicas_see_is_taken_once_and_only_by_the_leader() {
        for (is_leader, expected) in [
            (true, vec![DrainCause::Change, DrainCause::Jwks]),
            (false, vec![DrainCause::Jwks]),
        ] {
            let drains = ListenerDrains::default();
            for cause in [DrainCause::Jwks, DrainCause::Change, DrainCause::Jwks] {
                drains.push(ListenerDrain {
                    gateway: ObjectKey::new("infra", "edge"),
                    cause,
                    note: String::new(),
                });
            }
            let taken: Vec<_> = drains.take(is_leader, 5).iter().map(|drain| drain.cause).collect();
            assert_eq!(taken, expected);
            assert_eq!(drains.take(true, 5), []);
        }
    }
}
