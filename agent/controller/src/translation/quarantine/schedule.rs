//! Decides when a fleet has a search: at once after a NACK, and after a pause when it has a quarantine and the objects
//! have changed, or its proxy has connected again. A fleet has one search at a time.

use std::collections::{BTreeMap, BTreeSet};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::time::{Duration, Instant};

use gateway_agent_provider::LoadedObjects;
use gateway_agent_support::program::waiting::sleep_until;
use gateway_agent_xds::ledger::{Ledger, RoutingVersion};
use gateway_agent_xds::trial::Trials;
use gateway_pipeline::PipelineOutput;
use gateway_xds::UsualName;
use gateway_xds::table::{ResourceType, XdsResources};
use tokio::task::JoinSet;
use tracing::{error, warn};

use super::accepted_patches::AcceptedPatches;
use super::entry::QuarantinedObject;
use super::history::AcceptedHistory;
use super::search::{CulpritSearch, QuarantineChange, SearchTrigger};
use super::selections::{NoResult, resource_id};
use crate::translation::shared_cache::SharedCache;

/// How long a fleet has no search after a proxy didn't reply, and how often a fleet with a quarantine looks for a new stream.
const NO_REPLY_PAUSE: Duration = Duration::from_secs(1);

/// The pause after a repeated search is this many times as long as that search, and at least [`MIN_RETRY_PAUSE`].
const RETRY_PAUSE_FACTOR: u32 = 4;
const MIN_RETRY_PAUSE: Duration = Duration::from_millis(500);

/// The searches of all fleets.
#[derive(Debug)]
pub(super) struct SearchScheduler {
    ledger: Ledger,
    cache: SharedCache,
    /// `None` until a translation has followed all changes of the quarantine.
    latest: Option<Published>,
    fleets: BTreeMap<Arc<str>, FleetState>,
    patches: AcceptedPatches,
    running: JoinSet<EndedSearch>,
}

/// A translation, its objects as they are written, and its quarantine.
#[derive(Debug)]
struct Published {
    outcome: Arc<PipelineOutput>,
    loaded: Arc<LoadedObjects>,
    entries: Arc<[QuarantinedObject]>,
}

#[derive(Debug, Default)]
struct FleetState {
    history: AcceptedHistory,
    is_searching: bool,
    /// The proxy of the last search. Others may have another build of Envoy, which accepts what this one rejects.
    node: Option<Arc<str>>,
    /// The stream that this proxy had.
    stream: u64,
    /// The proxy that last failed to reply, and the end of the pause after that.
    silent: Option<(Arc<str>, Instant)>,
    /// The NACKs for which the last search found no object.
    fruitless: Nacks,
    is_retry_due: bool,
    retry_pause_end: Option<Instant>,
    /// The fingerprint of the last repeated search.
    retried: Option<u64>,
}

/// The resources that a proxy rejects, by their usual names. Each has the rejected version, and the versions in the latest
/// translation.
type Nacks = BTreeMap<(ResourceType, Arc<str>), (String, Vec<String>)>;

struct EndedSearch {
    ir_key: Arc<str>,
    /// What it searched for; empty for a repeated search.
    nacks: Nacks,
    took: Duration,
    result: Result<(QuarantineChange, u64), NoResult>,
}

impl SearchScheduler {
    pub(super) fn new(ledger: Ledger, cache: SharedCache, patches: AcceptedPatches) -> Self {
        Self {
            ledger,
            cache,
            latest: None,
            fleets: BTreeMap::new(),
            patches,
            running: JoinSet::new(),
        }
    }

    /// Begins no search until the next translation is published.
    pub(super) fn wait_for_translation(&mut self) {
        self.latest = None;
    }

    pub(super) fn on_published(
        &mut self,
        outcome: &Arc<PipelineOutput>,
        loaded: &Arc<LoadedObjects>,
        entries: Arc<[QuarantinedObject]>,
    ) {
        let acks = self.ledger.take_accepted();
        self.follow(&acks);
        let earlier = if self.fleets.is_empty() {
            loaded.earlier.clone()
        } else {
            None
        };
        let objects = Arc::new(outcome.resources.clone());

        self.fleets
            .retain(|ir_key, fleet| fleet.is_searching || outcome.snapshots.contains_key(ir_key));
        for (ir_key, snapshot) in &outcome.snapshots {
            let fleet = self.fleets.entry(Arc::clone(ir_key)).or_default();
            if let Some(earlier) = &earlier {
                fleet.history.accepted = Some(self.patches.restore(ir_key, earlier));
            }
            fleet
                .fruitless
                .retain(|id, (_, served)| *served == versions(&snapshot.wire, id));
            fleet.is_retry_due = false;
            if snapshot.held_back.is_none() && !outcome.translation.keeps_current_config(ir_key) {
                fleet.history.push(RoutingVersion::of(&snapshot.wire), &objects);
            }
        }
        if loaded.complete {
            self.patches.retain_fleets(|ir_key| self.fleets.contains_key(ir_key));
        }
        // The proxies got this translation first, so one may have accepted it already.
        self.follow(&acks);
        for entry in entries.iter() {
            if let Some(fleet) = self.fleets.get_mut(&entry.ir_key) {
                fleet.is_retry_due = true;
            }
        }
        self.latest = Some(Published {
            outcome: Arc::clone(outcome),
            loaded: Arc::clone(loaded),
            entries,
        });
    }

    fn follow(&mut self, acks: &BTreeMap<Arc<str>, RoutingVersion>) {
        for (ir_key, version) in acks {
            if let Some(fleet) = self.fleets.get_mut(ir_key) {
                fleet.history.accept(version);
                if let Some(accepted) = &fleet.history.accepted
                    && fleet.history.has_ack()
                {
                    self.patches.record(ir_key, accepted);
                }
            }
        }
    }

    /// Runs the searches that are due, until one has a result. They continue if this future is dropped.
    pub(super) async fn next_change(&mut self) -> QuarantineChange {
        if let Some(change) = self.release_from_removed_fleets() {
            return change;
        }
        loop {
            self.follow(&self.ledger.take_accepted());
            let pauses = [self.begin_nack_searches(), self.begin_retries()];
            tokio::select! {
                () = self.ledger.nacked() => {}
                () = self.ledger.accepted(), if self.patches.are_saved() => {}
                () = sleep_until(pauses.into_iter().flatten().min()) => {}
                Some(Ok(ended)) = self.running.join_next() => if let Some(change) = self.end(ended) {
                    return change;
                },
            }
        }
    }

    /// The change that ends the quarantine of the fleets that no longer exist, if there are any.
    fn release_from_removed_fleets(&mut self) -> Option<QuarantineChange> {
        let Published {
            outcome,
            loaded,
            entries,
        } = self.latest.as_mut()?;
        let exists = |entry: &QuarantinedObject| {
            let ir_key = &entry.ir_key;
            !loaded.complete
                || outcome.snapshots.contains_key(ir_key)
                || outcome.translation.keeps_current_config(ir_key)
        };
        if entries.iter().all(exists) {
            return None;
        }
        let (kept, removed): (Vec<_>, Vec<_>) = entries.iter().cloned().partition(exists);
        *entries = kept.into();
        Some(QuarantineChange {
            accepted: removed.iter().map(QuarantinedObject::id).collect(),
            culprits: Vec::new(),
        })
    }

    /// Returns when the first pause ends that delays a search.
    fn begin_nack_searches(&mut self) -> Option<Instant> {
        let mut pause_ends = Vec::new();
        for (ir_key, mut proxies) in self.nacks() {
            let Some(fleet) = self.fleets.get(&ir_key).filter(|fleet| !fleet.is_searching) else {
                continue;
            };
            proxies.retain(|(_, nacks)| {
                nacks
                    .iter()
                    .any(|(id, versions)| fleet.fruitless.get(id) != Some(versions))
            });
            if let Some((silent, pause_end)) = &fleet.silent {
                if Instant::now() < *pause_end {
                    pause_ends.push(*pause_end);
                    continue;
                }
                proxies.sort_by_key(|(node, _)| node == silent);
            }
            if let Some((node, nacks)) = proxies.into_iter().next() {
                self.begin(&ir_key, node, nacks, SearchTrigger::Nack);
            }
        }
        pause_ends.into_iter().min()
    }

    /// Returns when the first pause ends that delays a search.
    fn begin_retries(&mut self) -> Option<Instant> {
        let now = Instant::now();
        let mut due = Vec::new();
        let mut pause_ends = Vec::new();
        let entries = self.latest.iter().flat_map(|latest| latest.entries.iter());
        let ir_keys: BTreeSet<&Arc<str>> = entries.map(|entry| &entry.ir_key).collect();
        for ir_key in ir_keys {
            let Some(fleet) = self.fleets.get(ir_key).filter(|fleet| !fleet.is_searching) else {
                continue;
            };
            let is_silent = |node: &Arc<str>| fleet.silent.as_ref().is_some_and(|(silent, _)| silent == node);
            let proxies = self.ledger.started_proxies(ir_key).into_iter();
            let proxy = proxies.min_by_key(|(node, _)| (is_silent(node), Some(node) != fleet.node.as_ref()));
            match (fleet.retry_pause_end, proxy) {
                (Some(pause_end), _) if now < pause_end => pause_ends.push(pause_end),
                (_, Some((node, stream))) if fleet.is_retry_due || stream != fleet.stream => {
                    due.push((Arc::clone(ir_key), node, fleet.retried));
                }
                _ => pause_ends.push(now + NO_REPLY_PAUSE),
            }
        }
        for (ir_key, node, last) in due {
            self.begin(&ir_key, node, Nacks::new(), SearchTrigger::Retry { last });
        }
        pause_ends.into_iter().min()
    }

    /// By IR key, the proxies that reject something.
    fn nacks(&self) -> BTreeMap<Arc<str>, Vec<(Arc<str>, Nacks)>> {
        let mut found: BTreeMap<_, Vec<_>> = BTreeMap::new();
        // NACKs are rare, so the ledger is only copied if there is one.
        if self.ledger.rejecting() == 0 {
            return found;
        }
        let Some(latest) = &self.latest else { return found };
        for proxy in self.ledger.read() {
            let Some(snapshot) = latest.outcome.snapshots.get(&proxy.node.ir_key) else {
                continue;
            };
            let mut nacks = Nacks::new();
            for (kind, delivery) in proxy.types {
                for resource in delivery.rejected.into_iter().flat_map(|nack| nack.resources) {
                    let id = (kind, resource.name);
                    let served = versions(&snapshot.wire, &id);
                    nacks.insert(id, (resource.version, served));
                }
            }
            if !nacks.is_empty() {
                found.entry(proxy.node.ir_key).or_default().push((proxy.node.id, nacks));
            }
        }
        found
    }

    fn begin(&mut self, ir_key: &Arc<str>, node: Arc<str>, nacks: Nacks, trigger: SearchTrigger) {
        let (Some(latest), Some(fleet)) = (&self.latest, self.fleets.get_mut(ir_key)) else {
            return;
        };
        fleet.is_searching = true;
        fleet.is_retry_due &= trigger == SearchTrigger::Nack;
        fleet.node = Some(Arc::clone(&node));
        fleet.stream = self.ledger.started_proxies(ir_key).remove(&node).unwrap_or_default();

        let quarantined = latest.entries.iter().filter(|entry| entry.ir_key == *ir_key);
        let search = CulpritSearch {
            ir_key: Arc::clone(ir_key),
            trigger,
            nacked: nacks.keys().map(|(kind, name)| resource_id(*kind, name)).collect(),
            outcome: Arc::clone(&latest.outcome),
            written: Arc::clone(&latest.loaded.resources),
            quarantined: quarantined.cloned().collect(),
            accepted: fleet.history.accepted.clone(),
            is_accepted_confirmed: fleet.history.has_ack(),
            cache: self.cache.clone(),
            stream: fleet.stream,
        };
        let trials = Trials::new(self.ledger.clone(), Arc::clone(ir_key), node);
        let ir_key = Arc::clone(ir_key);
        self.running.spawn_blocking(move || {
            let started = Instant::now();
            let result = catch_unwind(AssertUnwindSafe(|| search.run(trials))).unwrap_or_else(|_| {
                error!(%ir_key, "the search for the cause of a NACK panicked");
                Err(NoResult::Unexplained)
            });
            EndedSearch {
                ir_key,
                nacks,
                took: started.elapsed(),
                result,
            }
        });
    }

    /// Records how a search ended, and returns how it changes the quarantine.
    fn end(&mut self, ended: EndedSearch) -> Option<QuarantineChange> {
        let EndedSearch {
            ir_key,
            nacks,
            took,
            result,
        } = ended;
        let fleet = self.fleets.get_mut(&ir_key)?;
        let now = Instant::now();
        fleet.is_searching = false;
        fleet.silent = None;

        match result {
            Err(NoResult::NoReply) => {
                fleet.silent = fleet.node.clone().map(|node| (node, now + NO_REPLY_PAUSE));
                fleet.retry_pause_end = Some(now + NO_REPLY_PAUSE);
                fleet.is_retry_due |= nacks.is_empty();
                None
            }
            result if nacks.is_empty() => {
                fleet.retry_pause_end = Some(now + took.saturating_mul(RETRY_PAUSE_FACTOR).max(MIN_RETRY_PAUSE));
                let (change, fingerprint) = result.ok()?;
                fleet.retried = Some(fingerprint);
                Some(change)
            }
            Ok((change, _)) if !change.culprits.is_empty() => {
                fleet.fruitless.clear();
                fleet.retried = None;
                // The proxy gets the translation with this change first.
                fleet.retry_pause_end = fleet.retry_pause_end.max(Some(now + MIN_RETRY_PAUSE));
                Some(change)
            }
            Ok(_) | Err(NoResult::Unexplained) => {
                for ((_, name), (rejected, served)) in &nacks {
                    if served.contains(rejected) {
                        warn!(%ir_key, %name, "Envoy rejects this resource, and no object that can be quarantined causes that");
                    }
                }
                fleet.fruitless.extend(nacks);
                None
            }
        }
    }
}

/// The versions of a resource in `table`. The TCP and QUIC listeners of a port may have route configurations with one name.
fn versions(table: &XdsResources, (kind, name): &(ResourceType, Arc<str>)) -> Vec<String> {
    let namesakes = table.of(*kind).with_usual_name(UsualName::of(name));
    namesakes.map(|resource| resource.version_info()).collect()
}
