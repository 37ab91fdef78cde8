//! Turns NACKs into verdicts about objects. Each rejected resource starts a search, in which the proxy that rejected it
//! judges [trials](gateway_agent_xds::trial) of that resource without some objects. A search changes nothing that serves.

mod bisection;
mod candidates;
mod history;
mod search;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use futures::StreamExt as _;
use futures::stream::FuturesUnordered;
use gateway_agent_controller::translation::quarantine::QuarantinedObject;
use gateway_agent_controller::translation::{LatestTranslation, PublishedTranslation, SharedCache};
use gateway_agent_xds::ledger::Ledger;
use gateway_agent_xds::trial::TrialTarget;
use tokio::sync::mpsc;
use tokio_util::sync::CancellationToken;
use tracing::{debug, error, warn};

use self::history::{History, NackedResource, RejectingNodes, nacked_resources};
use self::search::{CulpritSearch, SearchResult};

/// How long a fleet has no search after one that failed.
const RETRY_PAUSE: Duration = Duration::from_secs(1);

/// Searches for the objects behind the proxies' NACKs, and sends them to `verdicts`, until `stop`.
pub async fn run(
    mut latest: LatestTranslation,
    ledger: Ledger,
    cache: SharedCache,
    verdicts: mpsc::Sender<Vec<QuarantinedObject>>,
    stop: CancellationToken,
) {
    let mut attribution = Attribution::default();
    let mut searches = FuturesUnordered::new();
    loop {
        tokio::select! {
            () = stop.cancelled() => return,
            changed = latest.changed() => if changed.is_err() {
                return;
            },
            () = ledger.nacked() => {}
            Some((resource, result)) = searches.next() => {
                if let Some(culprits) = attribution.end_search(resource, result)
                    && verdicts.send(culprits).await.is_err()
                {
                    return;
                }
            }
        }
        let Some(translated) = latest.borrow_and_update().clone() else {
            continue;
        };

        // NACKs are rare, so the ledger is only scanned for them if there is one.
        let mut nacked = RejectingNodes::new();
        if ledger.rejecting() > 0 {
            nacked = nacked_resources(&ledger);
        }
        attribution.on_translation(&translated, &ledger);
        attribution.history.record_nacks(nacked.keys());

        while let Some((resource, target)) = attribution.begin_search(&nacked, &translated) {
            let search = CulpritSearch {
                target,
                accepted: attribution.history.accepted(&resource, &ledger).cloned(),
                translated: Arc::clone(&translated),
                cache: cache.clone(),
                ledger: ledger.clone(),
            };
            searches.push(run_search(resource, search));
        }
    }
}

async fn run_search(resource: NackedResource, search: CulpritSearch) -> (NackedResource, SearchResult) {
    let result = match tokio::task::spawn_blocking(move || search.run()).await {
        Ok(result) => result,
        Err(broken) => {
            error!(%broken, "the search for the cause of a NACK panicked");
            SearchResult::Unexplained
        }
    };
    if matches!(result, SearchResult::Unexplained | SearchResult::NoReply) {
        tokio::time::sleep(RETRY_PAUSE).await;
    }
    (resource, result)
}

/// What is remembered in order to blame objects for NACKs.
#[derive(Debug, Default)]
struct Attribution {
    history: History,
    /// The rejected resources that were searched.
    searched: BTreeMap<NackedResource, Progress>,
    /// The fleets that have a search.
    searching: BTreeSet<Arc<str>>,
    /// How many verdicts were sent. A search needs a translation that followed all of them.
    verdicts: u64,
}

/// What came of the searches for one rejected resource.
#[derive(Clone, Copy, Debug)]
enum Progress {
    /// This many ended without a reply.
    Unanswered(usize),
    Blamed,
    Fruitless,
}

impl Attribution {
    fn on_translation(&mut self, translated: &PublishedTranslation, ledger: &Ledger) {
        if !self.history.push(translated) {
            return;
        }
        self.history.prune(ledger);
        // A rejected resource that disappears and comes back is searched again.
        self.searched
            .retain(|nacked, _| self.history.keeps_without_return(nacked));
    }

    /// The next of `nacked` to search for. One that was tried less often goes first, and each try asks another proxy.
    fn begin_search(
        &mut self,
        nacked: &RejectingNodes,
        translated: &PublishedTranslation,
    ) -> Option<(NackedResource, TrialTarget)> {
        if translated.verdicts != self.verdicts {
            return None;
        }
        let due = nacked
            .iter()
            .filter_map(|(resource, nodes)| Some((self.tries_if_due(resource)?, resource, nodes)));
        let (tries, resource, nodes) = due.min_by_key(|(tries, _, _)| *tries)?;
        let node = nodes.iter().cycle().nth(tries)?;
        self.searching.insert(Arc::clone(&resource.ir_key));
        Some((resource.clone(), resource.target_at(node)))
    }

    /// How often `resource` was searched without a reply, if it needs a search now.
    fn tries_if_due(&self, resource: &NackedResource) -> Option<usize> {
        // A proxy may NACK before its translation arrives here. Then that translation brings the loop back.
        if self.searching.contains(&resource.ir_key) || !self.history.has(resource) {
            return None;
        }
        match self.searched.get(resource) {
            None => Some(0),
            Some(Progress::Unanswered(tries)) => Some(*tries),
            // An edit that doesn't change the resource has released the culprit.
            Some(Progress::Blamed) => self.history.is_latest(resource).then_some(0),
            Some(Progress::Fruitless) => None,
        }
    }

    /// Records the `result` of the search for `resource`. Returns the objects to quarantine, if any.
    fn end_search(&mut self, resource: NackedResource, result: SearchResult) -> Option<Vec<QuarantinedObject>> {
        let ir_key = Arc::clone(&resource.ir_key);
        let name = Arc::clone(&resource.name);
        self.searching.remove(&ir_key);
        let progress = self.searched.entry(resource).or_insert(Progress::Unanswered(0));
        match result {
            SearchResult::Culprits(culprits) => {
                *progress = Progress::Blamed;
                self.verdicts += 1;
                return Some(culprits);
            }
            SearchResult::NotReproduced => {
                debug!(%ir_key, %name, "Envoy accepts the trial of a resource that it had rejected");
                *progress = Progress::Fruitless;
            }
            SearchResult::Unexplained => {
                warn!(%ir_key, %name, "Envoy rejects this resource, and no object that can be quarantined causes that");
                *progress = Progress::Fruitless;
            }
            SearchResult::NoReply => {
                let earlier = if let Progress::Unanswered(tries) = *progress {
                    tries
                } else {
                    0
                };
                *progress = Progress::Unanswered(earlier + 1);
            }
        }
        None
    }
}
