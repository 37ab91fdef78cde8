//! Keeps the endpoints of the served clusters up to date while a translation runs or waits, or its result can't be served.
//!
//! Each translation follows the EndpointSlices from its start until no fleet is served from it. It is published with the
//! endpoints that it has followed by then, so it never puts older ones back. At rest, it has followed none.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant, SystemTime};

use gateway_agent_provider::LoadedObjects;
use gateway_agent_support::program::waiting::{changed, sleep_until};
use gateway_agent_xds::cache::{FleetMetadata, PublishResult, ServedSnapshot, SnapshotCache};
use gateway_agent_xds::metrics::XdsMetrics;
use gateway_api::config::Config;
use gateway_api::kinds::ObjectKind;
use gateway_pipeline::PipelineOutput;
use gateway_pipeline::endpoints::{FollowedSlices, ServedTables, SliceOwner, changed_owners};
use gateway_resources::Resources;
use tokio::runtime::{Handle, RuntimeFlavor};
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;
use tracing::info;

#[cfg(test)]
mod tests;

/// How long new endpoints wait for their translation. Most take less, and nothing is then done twice.
const TRANSLATION_TIMEOUT: Duration = Duration::from_millis(50);

/// The output of the provider.
type Objects = watch::Receiver<Option<Arc<LoadedObjects>>>;

/// The follower, as the translation loop and [`run`] share it. Snapshots are only published under its lock.
#[derive(Clone, Debug)]
pub(super) struct SharedFollower(Arc<Mutex<EndpointFollower>>);

impl SharedFollower {
    pub(super) fn new(objects: Objects, config: Arc<Config>) -> Self {
        Self(Arc::new(Mutex::new(EndpointFollower {
            objects,
            config,
            seen: None,
            running: FollowedSlices::default(),
            published: Vec::new(),
        })))
    }

    pub(super) fn lock(&self) -> MutexGuard<'_, EndpointFollower> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Publishes the endpoints that no translation has published in time, until `stop`.
pub(super) async fn run(
    follower: SharedFollower,
    snapshots: SnapshotCache,
    metrics: XdsMetrics,
    stop: CancellationToken,
) {
    let mut objects = follower.lock().objects.clone();
    let mut due = None;
    loop {
        tokio::select! {
            () = stop.cancelled() => return,
            () = changed(&mut objects) => follower.lock().read_objects(),
            () = sleep_until(due) => {
                due = None;
                if follower.lock().has_unpublished() {
                    beside_other_tasks(|| follower.lock().publish_endpoints(&snapshots, &metrics));
                }
            }
        }
        if due.is_none() && follower.lock().has_unpublished() {
            due = Some(Instant::now() + TRANSLATION_TIMEOUT);
        }
    }
}

/// Does `work`, which may take long, while another thread runs the tasks of this one. An agent with one CPU has only one
/// such thread, which also reads the watches and serves xDS.
pub(super) fn beside_other_tasks<T>(work: impl FnOnce() -> T) -> T {
    if Handle::current().runtime_flavor() == RuntimeFlavor::MultiThread {
        tokio::task::block_in_place(work)
    } else {
        work()
    }
}

/// The slices that each translation has followed.
#[derive(Debug)]
pub(super) struct EndpointFollower {
    objects: Objects,
    config: Arc<Config>,
    /// The objects that were last read.
    seen: Option<Arc<LoadedObjects>>,
    /// Those of the translation that is under way.
    running: FollowedSlices,
    /// The latest translation, after the earlier ones that a fleet is still served from.
    published: Vec<ServedTranslation>,
}

#[derive(Debug)]
struct ServedTranslation {
    slices: FollowedSlices,
    /// The owners of the slices that `fleets` don't have yet.
    unpublished: BTreeSet<SliceOwner>,
    /// By IR key.
    fleets: BTreeMap<Arc<str>, ServedTables>,
}

impl EndpointFollower {
    /// The objects for the next translation, once the provider has any.
    pub(super) fn begin_translation(&mut self) -> Option<Arc<LoadedObjects>> {
        self.read_objects();
        let loaded = self.seen.clone()?;
        self.running = FollowedSlices::new(&loaded.resources);
        Some(loaded)
    }

    /// Records that the translation is one of `translated`, in which `namespaces` are as they were last published.
    pub(super) fn keep_namespaces(&mut self, namespaces: &BTreeSet<Arc<str>>, translated: &Resources) {
        if let Some(latest) = self.published.last() {
            self.running.keep_namespaces(namespaces, &latest.slices, translated);
        }
    }

    /// Serves the fleets from `outcome`, apart from each that `keeps_snapshot`. The caller publishes their tables.
    pub(super) fn end_translation(&mut self, outcome: &PipelineOutput, keeps_snapshot: impl Fn(&str) -> bool) {
        let mut replaced = BTreeMap::new();
        for earlier in &mut self.published {
            replaced.extend(earlier.fleets.extract_if(.., |key, _| !keeps_snapshot(key)));
        }
        self.published.retain(|earlier| !earlier.fleets.is_empty());

        let slices = std::mem::take(&mut self.running);
        for earlier in &mut self.published {
            earlier.unpublished.extend(earlier.slices.resume(&slices, &self.config));
        }
        let owners = slices.owners_ahead();
        let mut fleets = BTreeMap::new();
        for key in outcome.snapshots.keys() {
            if !keeps_snapshot(key)
                && let Some(mut tables) = ServedTables::new(outcome, key, replaced.remove(key))
            {
                tables.follow(&owners, &slices, &self.config);
                fleets.insert(Arc::clone(key), tables);
            }
        }
        self.published.push(ServedTranslation {
            slices,
            unpublished: BTreeSet::new(),
            fleets,
        });
    }

    /// The tables of the fleet `key`, if it is served from the latest translation.
    pub(super) fn latest_tables(&self, key: &str) -> Option<&ServedTables> {
        self.published.last()?.fleets.get(key)
    }

    /// Lets each translation follow the slices that have changed since the last call.
    fn read_objects(&mut self) {
        let Some(latest) = self.objects.borrow().clone() else {
            return;
        };
        let Some(before) = self.seen.replace(Arc::clone(&latest)) else {
            return;
        };
        let owners = changed_owners(&before.resources, &latest.resources);
        if owners.is_empty() {
            return;
        }

        let is_part_of_edit = is_edit_of_other_kinds(&before, &latest);
        let follow = |slices: &mut FollowedSlices, owner: &SliceOwner| {
            if is_part_of_edit {
                slices.stop(owner);
            }
            slices.follow(owner, &latest.resources, &self.config)
        };
        for owner in &owners {
            follow(&mut self.running, owner);
            for translation in &mut self.published {
                if follow(&mut translation.slices, owner) {
                    translation.unpublished.insert(owner.clone());
                }
            }
        }
    }

    fn has_unpublished(&self) -> bool {
        let mut translations = self.published.iter();
        translations.any(|translation| !translation.unpublished.is_empty())
    }

    /// Publishes the served snapshots again, with the endpoints that have changed.
    pub(super) fn publish_endpoints(&mut self, snapshots: &SnapshotCache, metrics: &XdsMetrics) {
        for translation in &mut self.published {
            let owners = std::mem::take(&mut translation.unpublished);
            for (key, tables) in &mut translation.fleets {
                if tables.follow(&owners, &translation.slices, &self.config)
                    && let Some(served) = snapshots.get(key)
                    && snapshots.publish_snapshot(with_tables(&served, tables)) != PublishResult::Unchanged
                {
                    info!(ir_key = %key, version = tables.wire().version(), "published new endpoints before their translation");
                    metrics.snapshot_created(true);
                }
            }
        }
    }
}

/// Whether one edit of files has changed other objects than EndpointSlices. Its slices may only be right with those. In a
/// cluster, each object is a change of its own.
fn is_edit_of_other_kinds(before: &LoadedObjects, after: &LoadedObjects) -> bool {
    if after.origins.is_empty() {
        return false;
    }
    let objects = before.resources.changed_objects(&after.resources);
    let mut changes = objects.chain(before.resources.changed_policies(&after.resources));
    changes.any(|(kind, _)| kind != ObjectKind::EndpointSlice)
}

fn with_tables(served: &ServedSnapshot, tables: &ServedTables) -> ServedSnapshot {
    let mut snapshot = ServedSnapshot::new(Arc::clone(&served.ir_key), Arc::clone(tables.wire()), SystemTime::now());
    snapshot.envoy = served.envoy;
    snapshot.rate_limit_wait.clone_from(&served.rate_limit_wait);
    snapshot.metadata = FleetMetadata {
        translated: Arc::clone(tables.table()),
        ..served.metadata.clone()
    };
    snapshot
}
