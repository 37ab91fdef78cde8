//! The translation loop: turns each set of objects into an outcome. The latest set wins; nothing queues.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant, SystemTime};

use gateway_agent_provider::LoadedObjects;
use gateway_agent_support::metrics::Metrics;
use gateway_agent_support::program::clock::Clock;
use gateway_agent_support::program::tasks::spawn;
use gateway_agent_support::program::waiting::changed;
use gateway_agent_support::telemetry::trace::{Span, SpanScope};
use gateway_agent_xds::cache::{FleetMetadata, PublishResult, ServedSnapshot, SnapshotCache};
use gateway_agent_xds::metrics::XdsMetrics;
use gateway_api::config::Config;
use gateway_api::envoy_gateway::RuntimeFlags;
use gateway_api::extension_server::HookResponses;
use gateway_api::kubernetes::metadata::Timestamp;
use gateway_pipeline::{self as pipeline, HeldBack, PipelineOutput};
use gateway_resources::Resources;
use gateway_resources::envoy_versions::OlderProxies;
use gateway_resources::externals::{Externals, FetchRequests};
use gateway_translate::translate::Translation;
use gateway_xds::MetadataScope;
use gateway_xds::table::{ResourceType, XdsResources};
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;
use tracing::{debug, error, info, warn};

use crate::host_ports::PortOwners;
use crate::rate_limit::publisher::RateLimitPublisher;
use crate::translation::change_wait::ChangeWait;
use crate::translation::deleted_proxies::RetainedProxies;
use crate::translation::endpoints::{SharedFollower, beside_other_tasks};
use crate::translation::first_wait::{FirstWait, RECHECK_INTERVAL, RestoringKinds};
use crate::translation::observer::{TranslatedObjects, TranslationObserver};
use crate::translation::quarantine::Quarantine;
pub use crate::translation::shared_cache::SharedCache;

mod change_wait;
pub(crate) mod deleted_proxies;
mod endpoints;
pub mod first_wait;
pub mod metrics;
pub mod observer;
pub mod quarantine;
mod shared_cache;

/// The longest time between translations, in case the system clock is changed.
const MAX_INTERVAL: Duration = Duration::from_mins(10);

/// The longest cooldown after a translation.
const MAX_COOLDOWN: Duration = Duration::from_millis(100);

/// The longest time that the next translation waits for proxies to apply the last one.
const APPLY_TIMEOUT: Duration = Duration::from_millis(100);

/// A translation and what it was made from.
#[derive(Clone, Debug)]
pub struct PublishedTranslation {
    /// Its result.
    pub outcome: Arc<PipelineOutput>,
    /// The provider's output that it was made from.
    pub loaded: Arc<LoadedObjects>,
    /// When it was published.
    pub at: Instant,
    /// The trace of the change, for the spans of the writes that it causes.
    pub trace: SpanScope,
}

/// A watch of the latest translation; `None` before the first.
pub type LatestTranslation = watch::Receiver<Option<Arc<PublishedTranslation>>>;

/// The consumers of a translation.
#[derive(Clone, Debug)]
pub struct TranslationOutputs {
    /// The snapshots served to proxies.
    pub snapshots: SnapshotCache,
    /// The latest translation.
    pub latest: watch::Sender<Option<Arc<PublishedTranslation>>>,
    /// The cache for the next translation.
    pub cache: SharedCache,
    /// The change history.
    pub journal: Arc<dyn TranslationObserver>,
    /// The agent's metrics.
    pub metrics: Metrics,
    /// The xDS metrics.
    pub xds_metrics: XdsMetrics,
    /// Which fleet owns which port, when all proxies are on one host.
    pub ports: Option<Arc<Mutex<PortOwners>>>,
    /// Gives the rate limit service its rules, if there is such a service.
    pub rate_limits: Option<Arc<Mutex<RateLimitPublisher>>>,
    /// Starts the trace of each change.
    pub tracer: SpanScope,
}

/// The channels for requesting and receiving external data.
#[derive(Debug)]
pub struct ExternalChannels {
    /// The OIDC discovery documents and Wasm modules to fetch.
    pub wanted: watch::Sender<Arc<FetchRequests>>,
    /// The results of those fetches.
    pub answers: watch::Receiver<Arc<Externals>>,
    /// Whether the results of other agents are being restored.
    pub restoring: watch::Receiver<RestoringKinds>,
    /// What extension servers answered.
    pub servers: watch::Receiver<Arc<HookResponses>>,
    /// The versions of the connected proxies.
    pub older_proxies: watch::Receiver<Arc<OlderProxies>>,
}

impl ExternalChannels {
    /// Requests everything in `wanted`. Returns whether that differs from the last request.
    fn request(&self, wanted: &FetchRequests) -> bool {
        self.wanted.send_if_modified(|asked| {
            let differs = **asked != *wanted;
            if differs {
                *asked = Arc::new(wanted.clone());
            }
            differs
        })
    }

    /// Whether results are being restored, or have arrived since the translation read them.
    fn are_results_arriving(&self) -> bool {
        let is_restoring = !self.restoring.borrow().is_empty();
        is_restoring || self.answers.has_changed().unwrap_or(false)
    }
}

/// Translates every new set of objects, and again when external data arrives or proxies reject an object, until `stop`.
pub async fn run(
    mut objects: watch::Receiver<Option<Arc<LoadedObjects>>>,
    external: ExternalChannels,
    quarantine: Quarantine,
    config: Arc<Config>,
    runtime_flags: Arc<RuntimeFlags>,
    outputs: TranslationOutputs,
    stop: CancellationToken,
) {
    let follower = SharedFollower::new(objects.clone(), Arc::clone(&config));
    spawn(endpoints::run(
        follower.clone(),
        outputs.snapshots.clone(),
        outputs.xds_metrics.clone(),
        stop.clone(),
    ));
    let mut translator = Translator {
        external,
        config,
        runtime_flags,
        outputs,
        follower,
        retained: RetainedProxies::default(),
        quarantine,
        first_wait: FirstWait::default(),
        change_wait: ChangeWait::default(),
    };

    let mut trigger = "objects";
    let mut seen = SystemTime::now();
    loop {
        objects.mark_unchanged();
        let loaded = translator.follower.lock().begin_translation();
        let schedule = match loaded {
            Some(loaded) => translator.translate(loaded, trigger, seen).await,
            None => Schedule::unpublished(MAX_INTERVAL),
        };
        let ended = Instant::now();

        trigger = tokio::select! {
            () = stop.cancelled() => return,
            () = tokio::time::sleep(schedule.valid_for) => "timer",
            // If the provider ends, its own task reports that.
            () = changed(&mut objects) => "objects",
            () = changed(&mut translator.external.answers) => "download",
            () = changed(&mut translator.external.servers) => "extension-server",
            () = changed(&mut translator.external.older_proxies) => "envoy-version",
            () = translator.quarantine.changed() => "quarantine",
        };
        seen = SystemTime::now();

        let snapshots = &translator.outputs.snapshots;
        let paced = pace(ended, schedule.cooldown, &schedule.replaced, snapshots, &Clock::System);
        if stop.run_until_cancelled(paced).await.is_none() {
            return;
        }
    }
}

/// When the next translation may run, and when it must.
struct Schedule {
    /// After how long it runs although no input has changed.
    valid_for: Duration,
    /// How long it waits at least.
    cooldown: Duration,
    /// The fleets that got a new snapshot. It may wait for their proxies.
    replaced: Vec<Arc<str>>,
}

impl Schedule {
    /// The schedule after a round that published nothing.
    const fn unpublished(valid_for: Duration) -> Self {
        Self {
            valid_for,
            cooldown: Duration::ZERO,
            replaced: Vec::new(),
        }
    }
}

/// What the translation loop keeps from one round to the next.
struct Translator {
    external: ExternalChannels,
    config: Arc<Config>,
    runtime_flags: Arc<RuntimeFlags>,
    outputs: TranslationOutputs,
    follower: SharedFollower,
    retained: RetainedProxies,
    quarantine: Quarantine,
    first_wait: FirstWait,
    change_wait: ChangeWait,
}

impl Translator {
    /// Translates `loaded` and publishes the result. `trigger` names the input that changed at `seen`.
    async fn translate(&mut self, mut loaded: Arc<LoadedObjects>, trigger: &'static str, seen: SystemTime) -> Schedule {
        self.outputs
            .metrics
            .loaded(loaded.resources.len(), loaded.errors.len(), loaded.warnings.len());

        let started = Instant::now();
        let mut change_span = self.outputs.tracer.span("change", started);
        change_span.set_string("gateway.trigger", trigger);
        let trace = change_span.children();

        let now = now();
        let answers = Arc::clone(&self.external.answers.borrow_and_update());
        let Some(mut outcome) = self.translate_objects(&loaded, now, &answers, &trace).await else {
            return Schedule::unpublished(MAX_INTERVAL);
        };

        let wanted = &outcome.translation.wanted;
        if self.external.request(wanted) {
            self.first_wait.record_requests(Instant::now());
        }
        let missing = answers.missing_urls(wanted);
        let mut valid_for = valid_for(&outcome.translation, now);
        if let Some(wait) = self.wait_for_external_data(&missing) {
            debug!("the translation is waiting for OIDC discovery or Wasm downloads");
            if let Some((others, waiting)) = self.changes_of_other_namespaces(&loaded, &outcome)
                && let Some(of_others) = self.translate_objects(&others, now, &answers, &trace).await
                && self
                    .wait_for_external_data(&answers.missing_urls(&of_others.translation.wanted))
                    .is_none()
            {
                self.follower.lock().keep_namespaces(&waiting, &others.resources);
                (loaded, outcome, valid_for) = (Arc::new(others), of_others, valid_for.min(wait));
            } else {
                return Schedule::unpublished(wait);
            }
        } else {
            self.change_wait.end(&missing);
        }

        let round = Round { seen, started, trace };
        let replaced = beside_other_tasks(|| publish(outcome, loaded, round, &self.follower, &self.outputs));
        if let Some(published) = &*self.outputs.latest.borrow() {
            self.quarantine.on_published(&published.outcome, &published.loaded);
        }
        Schedule {
            valid_for,
            cooldown: cooldown_after(started.elapsed()),
            replaced,
        }
    }

    /// Translates `loaded` under the quarantine. Returns `None` if that panics.
    async fn translate_objects(
        &mut self,
        loaded: &LoadedObjects,
        now: Option<Timestamp>,
        answers: &Arc<Externals>,
        trace: &SpanScope,
    ) -> Option<PipelineOutput> {
        let mut span = trace.span("translate", Instant::now());
        span.set_count("gateway.objects", loaded.resources.len());
        let mut resources = self.complete_input(loaded, now, answers);
        let rolled_back = self.quarantine.apply(loaded, &mut resources);
        self.outputs.metrics.quarantined(self.quarantine.len());
        let mut outcome = self.run_pipeline(resources, span).await?;
        for (ir_key, why) in rolled_back {
            if let Some(snapshot) = outcome.snapshots.get_mut(&ir_key) {
                snapshot.without = Some(why.into());
            }
        }
        Some(outcome)
    }

    /// What can be published of `loaded` while its `outcome` waits for external data, if anything, and the namespaces that wait.
    fn changes_of_other_namespaces(
        &self,
        loaded: &LoadedObjects,
        outcome: &PipelineOutput,
    ) -> Option<(LoadedObjects, BTreeSet<Arc<str>>)> {
        let published = self.outputs.latest.borrow().clone()?;
        let cache = self.outputs.cache.lock();
        let waiting = self.change_wait.waiting_namespaces(outcome, &cache)?;
        let resources = change_wait::other_changes(&published.loaded.resources, &loaded.resources, &waiting)?;
        let others = LoadedObjects {
            resources: Arc::new(resources),
            ..loaded.clone()
        };
        Some((others, waiting))
    }

    /// The loaded objects with the time, the external data and the retained EnvoyProxies.
    fn complete_input(
        &mut self,
        loaded: &LoadedObjects,
        now: Option<Timestamp>,
        answers: &Arc<Externals>,
    ) -> Resources {
        let mut resources = Resources::clone(&loaded.resources);
        if let Some(now) = now {
            resources.set_now(now);
        }
        resources.set_externals(Arc::clone(answers));
        resources.set_hook_responses(Arc::clone(&self.external.servers.borrow_and_update()));
        resources.set_older_proxies(Arc::clone(&self.external.older_proxies.borrow_and_update()));
        resources.set_runtime_flags(Arc::clone(&self.runtime_flags));
        self.retained.restore(&mut resources);
        resources
    }

    /// Runs the pipeline on a blocking thread, and ends `span`. Returns `None` if it panics.
    async fn run_pipeline(&self, resources: Resources, mut span: Span) -> Option<PipelineOutput> {
        let cache = self.outputs.cache.clone();
        let config = Arc::clone(&self.config);
        match tokio::task::spawn_blocking(move || cache.translate(&resources, &config)).await {
            Ok(outcome) => {
                span.set_count("gateway.routes", outcome.translation.routes.len());
                span.set_count("gateway.fleets", outcome.snapshots.len());
                Some(outcome)
            }
            Err(broken) => {
                // A bug of ours: the last good snapshots stay, and the next translation starts with an empty cache.
                self.outputs.metrics.panicked();
                span.fail("translation panicked");
                error!(%broken, "translation panicked; still serving the previous snapshot");
                None
            }
        }
    }

    /// How long a translation that lacks the data of the `missing` URLs waits for it, if at all.
    fn wait_for_external_data(&mut self, missing: &BTreeSet<&str>) -> Option<Duration> {
        let now = Instant::now();
        if self.outputs.latest.borrow().is_some() {
            return self.change_wait.remaining(missing, now);
        }
        let continues = !missing.is_empty() && self.first_wait.continues(self.external.are_results_arriving(), now);
        continues.then_some(RECHECK_INTERVAL)
    }
}

/// Waits until `cooldown` has passed since the last translation `ended`, and while no fleet could use another one: each
/// had its snapshot `replaced`, and none has a proxy that has applied it. So no fleet waits for the proxies of another.
async fn pace(ended: Instant, cooldown: Duration, replaced: &[Arc<str>], snapshots: &SnapshotCache, clock: &Clock) {
    if clock.now() < ended + cooldown {
        clock.sleep_until(ended + cooldown).await;
    }
    let has_replaced_all = !replaced.is_empty() && replaced.len() == snapshots.keys().len();
    if has_replaced_all && clock.now() < ended + APPLY_TIMEOUT {
        let applied = futures::future::select_all(replaced.iter().map(|key| Box::pin(snapshots.applied(key))));
        // The next change may give a backend its first endpoint, which takes a translation.
        clock.timeout_at(ended + APPLY_TIMEOUT, applied).await;
    }
}

/// The cooldown after a translation that took `took`. A change after a quiet period is translated at once. A stream of
/// changes is batched, so that thousands of new objects don't cause thousands of full translations.
fn cooldown_after(took: Duration) -> Duration {
    took.saturating_mul(3).min(MAX_COOLDOWN)
}

/// The current time, for checking certificate validity; `None` if the system clock is out of a timestamp's range.
fn now() -> Option<Timestamp> {
    let seconds = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH).ok()?.as_secs();
    Timestamp::from_unix_seconds(i64::try_from(seconds).ok()?)
}

/// How long a translation made at `now` stays valid if nothing changes: until a certificate expires or becomes valid.
fn valid_for(translation: &Translation, now: Option<Timestamp>) -> Duration {
    let until = translation.fleets.values().filter_map(|fleet| fleet.holds_until).min();
    let (Some(until), Some(now)) = (until, now) else {
        return MAX_INTERVAL;
    };
    let seconds = until.saturating_sub(now.unix_seconds()).max(1);
    Duration::from_secs(seconds.unsigned_abs()).min(MAX_INTERVAL)
}

/// One round of the translation loop.
struct Round {
    /// When its input arrived.
    seen: SystemTime,
    started: Instant,
    trace: SpanScope,
}

/// Publishes the outcome of a round. A fleet without a usable new snapshot keeps its current one.
/// Returns the IR keys that got a new snapshot.
fn publish(
    mut outcome: PipelineOutput,
    loaded: Arc<LoadedObjects>,
    round: Round,
    follower: &SharedFollower,
    outputs: &TranslationOutputs,
) -> Vec<Arc<str>> {
    let Round { seen, started, trace } = round;
    let now = SystemTime::now();
    let before = outputs.latest.borrow().clone();
    if let Some(before) = &before {
        outputs
            .journal
            .changed(&before.outcome.resources, &outcome.resources, seen, now);
    }
    if let Some(ports) = &outputs.ports {
        let mut ports = ports.lock().unwrap_or_else(PoisonError::into_inner);
        ports.assign(&mut outcome.snapshots, |key| {
            outcome.translation.keeps_current_config(key)
        });
    }

    if let Some(rate_limits) = &outputs.rate_limits {
        rate_limits.lock().unwrap_or_else(PoisonError::into_inner).publish(
            before.as_ref().map(|before| &before.outcome.translation),
            &outcome.translation,
            |key| keeps_snapshot(&outcome, key),
            loaded.complete,
            Instant::now(),
        );
    }
    let replaced = publish_snapshots(&outcome, now, &trace, follower, outputs);
    log_filter_slots(before.as_ref().map(|before| &*before.outcome), &outcome);
    remove_unused_snapshots(&outcome, before.as_deref(), now, outputs);
    if let Some(before) = &before {
        record_changes(before, &outcome, &loaded, outputs);
    }

    let snapshots = outcome.snapshots.values();
    let problems = snapshots.clone().map(|snapshot| snapshot.problems.len()).sum();
    let held_back = snapshots.filter(|snapshot| snapshot.held_back.is_some()).count();
    outputs.xds_metrics.snapshots(outcome.snapshots.len());
    outputs.metrics.translated(started.elapsed(), problems, held_back);
    debug!(took = ?started.elapsed(), "translated");

    let translated = PublishedTranslation {
        outcome: Arc::new(outcome),
        loaded,
        at: Instant::now(),
        trace,
    };
    outputs.latest.send_replace(Some(Arc::new(translated)));
    replaced
}

/// Records what users changed between two translations. What the quarantine does to an object is no such change.
fn record_changes(
    before: &PublishedTranslation,
    after: &PipelineOutput,
    loaded: &LoadedObjects,
    outputs: &TranslationOutputs,
) {
    let cache = outputs.cache.lock();
    let before = TranslatedObjects {
        loaded: &before.loaded,
        outcome: &before.outcome,
    };
    let after = TranslatedObjects { loaded, outcome: after };
    outputs.journal.completed(before, after, &cache);
}

/// Whether the fleet `key` keeps its current snapshot: the new one is invalid, or waits for extension servers.
fn keeps_snapshot(outcome: &PipelineOutput, key: &str) -> bool {
    let is_unusable = |snapshot: &pipeline::Snapshot| snapshot.held_back.is_some() || !snapshot.open.is_empty();
    outcome.translation.keeps_current_config(key) || outcome.snapshots.get(key).is_some_and(is_unusable)
}

/// Puts each usable snapshot of `outcome` into the cache, with the endpoints that have changed meanwhile. Returns the IR
/// keys that got a new snapshot.
fn publish_snapshots(
    outcome: &PipelineOutput,
    now: SystemTime,
    trace: &SpanScope,
    follower: &SharedFollower,
    outputs: &TranslationOutputs,
) -> Vec<Arc<str>> {
    let service_backends = Arc::new(outcome.service_backends());
    let mut follower = follower.lock();
    follower.end_translation(outcome, |key| keeps_snapshot(outcome, key));
    follower.publish_endpoints(&outputs.snapshots, &outputs.xds_metrics);
    let mut replaced = Vec::new();
    for (key, snapshot) in &outcome.snapshots {
        if let Some(reason) = &snapshot.held_back {
            // If this agent has no earlier snapshot, proxies keep what another agent gave them.
            report_held_back(key, reason, trace, outputs);
        }
        let Some(tables) = follower.latest_tables(key) else {
            continue;
        };

        let previous = outputs.snapshots.get(key);
        let started = Instant::now();
        let mut served = ServedSnapshot::new(Arc::clone(key), Arc::clone(tables.wire()), now);
        served.envoy = Some(outcome.envoy_version(key));
        served.metadata = FleetMetadata {
            translated: Arc::clone(tables.table()),
            scope: snapshot.wire.metadata_scope(),
            drain_time: drain_time(&outcome.translation, key),
            service_backends: Arc::clone(&service_backends),
        };
        if let Some(rate_limits) = &outputs.rate_limits {
            served.rate_limit_wait = rate_limits.lock().unwrap_or_else(PoisonError::into_inner).wait_of(key);
        }
        if outputs.snapshots.publish_snapshot(served) == PublishResult::Unchanged {
            continue;
        }

        let previous_table = previous.as_ref().map(|previous| &*previous.table);
        outputs.journal.published(key, previous_table, tables.wire(), now);
        info!(ir_key = %key, version = tables.wire().version(), "published a snapshot");
        log_metadata_readers(key, previous.as_deref(), snapshot);
        outputs.xds_metrics.snapshot_created(true);
        trace_publication(trace, key, tables.wire(), started);
        replaced.push(Arc::clone(key));
    }
    replaced
}

/// The drain timeout in the EnvoyProxy of the fleet `key`, unless it is unset or negative.
fn drain_time(translation: &Translation, key: &str) -> Option<Duration> {
    let envoy_proxy = translation.fleets.get(key)?.gateways.first()?.envoy_proxy.as_ref()?;
    let timeout = envoy_proxy.spec.shutdown.as_ref()?.drain_timeout?;
    Some(Duration::from_nanos(u64::try_from(timeout.as_nanos()).ok()?))
}

/// Logs that the fleet `key` has got its first reader of metadata, or lost its last.
fn log_metadata_readers(key: &str, previous: Option<&ServedSnapshot>, snapshot: &pipeline::Snapshot) {
    let had_readers = previous.is_some_and(|previous| previous.metadata.scope != MetadataScope::None);
    match snapshot.metadata_readers.first() {
        Some(reader) if !had_readers => info!(ir_key = %key, %reader, "sending metadata to the proxies"),
        None if had_readers => {
            info!(ir_key = %key, "nothing reads metadata; removing it from the proxies after their drain time");
        }
        Some(_) | None => {}
    }
}

/// Logs each fleet that begins without filter slots, loses them, gets them back, or lacks them for another cause.
fn log_filter_slots(before: Option<&PipelineOutput>, after: &PipelineOutput) {
    for (key, ir) in &after.translation.xds {
        let old_ir = before.and_then(|before| before.translation.xds.get(key));
        let is_unchanged = old_ir.is_some_and(|old| Arc::ptr_eq(old, ir))
            && before.is_some_and(|before| before.envoy_version(key) == after.envoy_version(key));
        if is_unchanged {
            continue;
        }
        let old_cause = match before {
            Some(before) if old_ir.is_some() => before.try_slot_inputs(key).err(),
            _ => None,
        };
        match after.try_slot_inputs(key).err() {
            cause if cause == old_cause => {}
            Some(cause) => {
                info!(ir_key = %key, %cause, "the fleet has no filter slots, so most edits of a policy drain a listener");
            }
            None => info!(ir_key = %key, "the fleet has filter slots again"),
        }
    }
}

/// Reports in the log, the metrics and the trace that the new configuration of the fleet `key` is invalid.
fn report_held_back(key: &str, reason: &HeldBack, trace: &SpanScope, outputs: &TranslationOutputs) {
    let fault = reason.faults.first().map(ToString::to_string).unwrap_or_default();
    if outputs.snapshots.get(key).is_some() {
        warn!(ir_key = %key, fault, "the new configuration is invalid; still serving the previous snapshot");
    } else {
        warn!(ir_key = %key, fault, "the first snapshot can't be published; proxies get no configuration from this agent");
    }
    outputs.xds_metrics.snapshot_created(false);

    // The fault may quote the objects, so it stays in the log.
    let mut span = trace.span("xds.publish", Instant::now());
    span.set_string("gateway.fleet", key);
    span.fail("the new configuration is invalid");
}

/// Removes the snapshots of the fleets that `outcome` doesn't have, unless they keep their current configuration.
fn remove_unused_snapshots(
    outcome: &PipelineOutput,
    before: Option<&PublishedTranslation>,
    now: SystemTime,
    outputs: &TranslationOutputs,
) {
    for key in outputs.snapshots.keys() {
        if outcome.snapshots.contains_key(&key) {
            continue;
        }
        if !outcome.translation.keeps_current_config(&key) {
            info!(ir_key = %key, "removed the snapshot: no Gateway needs it");
            outputs.snapshots.remove(&key, now);
            outputs.journal.remove_fleet(&key);
        } else if before.is_some_and(|before| before.outcome.snapshots.contains_key(&key)) {
            warn!(ir_key = %key, "the GatewayClass is deleted or invalid; still serving the previous snapshot");
        }
    }
}

/// Records the span of publishing `table` for the fleet `key`.
fn trace_publication(trace: &SpanScope, key: &str, table: &XdsResources, started: Instant) {
    if !trace.is_recording() {
        return;
    }
    let resources = || ResourceType::ALL.into_iter().flat_map(|kind| table.of(kind).iter());
    let mut span = trace.span("xds.publish", started);
    span.set_string("gateway.fleet", key);
    span.set_string("gateway.xds.version", table.version());
    span.set_count("gateway.xds.resources", resources().count());
    span.set_count(
        "gateway.xds.bytes",
        resources().map(|resource| resource.body.len()).sum(),
    );
}

#[cfg(test)]
mod tests {
    use gateway_agent_support::program::clock::ManualClock;
    use gateway_agent_support::program::test_waiting::completed;
    use gateway_api::any_object::AnyObject;
    use gateway_api::envoy_gateway::defaults::CONTROLLER_NAME;
    use gateway_api::envoy_proxy::EnvoyProxy;
    use gateway_api::gateway_api::gateway::Gateway;
    use gateway_api::gateway_api::gateway_class::GatewayClass;
    use gateway_documents::reading;
    use gateway_translate::fleets::fleet::Fleet;
    use serde_json::json;

    use super::*;

    /// A class that names an EnvoyProxy, one Gateway of it, and `more`.
    fn outcome(more: Option<AnyObject>, cache: &mut pipeline::Cache) -> PipelineOutput {
        let class = json!({"metadata": {"name": "eg"}, "spec": {
            "controllerName": CONTROLLER_NAME,
            "parametersRef": {"group": "gateway.envoyproxy.io", "kind": "EnvoyProxy", "name": "p", "namespace": "n"},
        }});
        let gateway = json!({"metadata": {"name": "g", "namespace": "n"}, "spec": {
            "gatewayClassName": "eg", "listeners": [{"name": "http", "port": 80, "protocol": "HTTP"}],
        }});
        let mut objects: Vec<AnyObject> = vec![
            reading::read::<GatewayClass>(&class).unwrap().into(),
            reading::read::<Gateway>(&gateway).unwrap().into(),
        ];
        objects.extend(more);
        pipeline::run(&objects.into_iter().collect(), &Config::default(), cache)
    }

    fn parameters(spec: serde_json::Value) -> AnyObject {
        let json = json!({"metadata": {"name": "p", "namespace": "n"}, "spec": spec});
        reading::read::<EnvoyProxy>(&json).unwrap().into()
    }

    #[derive(Debug)]
    struct NoJournal;

    impl TranslationObserver for NoJournal {
        fn changed(&self, _: &Resources, _: &Resources, _: SystemTime, _: SystemTime) {}
        fn published(&self, _: &Arc<str>, _: Option<&XdsResources>, _: &XdsResources, _: SystemTime) {}
        fn remove_fleet(&self, _: &str) {}
        fn completed(&self, _: TranslatedObjects<'_>, _: TranslatedObjects<'_>, _: &pipeline::Cache) {}
    }

    pub(super) fn test_outputs() -> TranslationOutputs {
        let metrics = Metrics::default();
        let xds_metrics = metrics.with_registry(XdsMetrics::new);
        let snapshots = SnapshotCache::new();
        let latest = watch::channel(None).0;
        TranslationOutputs {
            snapshots,
            latest,
            cache: SharedCache::default(),
            journal: Arc::new(NoJournal),
            metrics,
            xds_metrics,
            ports: None,
            rate_limits: None,
            tracer: SpanScope::default(),
        }
    }

    fn publish_to(outputs: &TranslationOutputs, outcome: PipelineOutput) {
        let round = Round {
            seen: SystemTime::now(),
            started: Instant::now(),
            trace: SpanScope::default(),
        };
        let follower = SharedFollower::new(watch::channel(None).1, Arc::default());
        publish(outcome, Arc::default(), round, &follower, outputs);
    }

    #[test]
    fn fleets_keep_their_snapshots_while_the_parameters_of_their_class_are_missing() {
        for (spec, key) in [(json!({"mergeGateways": true}), "eg"), (json!({}), "n/g")] {
            let outputs = test_outputs();
            let mut cache = pipeline::Cache::default();
            let published = |outcome| {
                publish_to(&outputs, outcome);
                let keys = outputs.snapshots.keys();
                assert_eq!(keys.iter().map(|key| &**key).collect::<Vec<_>>(), [key]);
                outputs.snapshots.get(key).unwrap()
            };
            let before = published(outcome(Some(parameters(spec)), &mut cache));
            assert_ne!(XdsResources::clone(&before.table), XdsResources::default());
            let after = published(outcome(None, &mut cache));
            assert!(Arc::ptr_eq(&before, &after), "{key}");
        }
    }

    #[test]
    fn invalid_fleet_without_earlier_snapshot_gets_no_empty_one() {
        let outputs = test_outputs();
        let publish = |outcome| publish_to(&outputs, outcome);
        publish(outcome(None, &mut pipeline::Cache::default()));
        assert!(outputs.snapshots.keys().is_empty());

        let mut held = outcome(Some(parameters(json!({}))), &mut pipeline::Cache::default());
        for snapshot in held.snapshots.values_mut() {
            snapshot.held_back = Some(HeldBack { faults: Vec::new() });
            snapshot.table = Arc::default();
        }
        publish(held);
        assert!(outputs.snapshots.keys().is_empty());
    }

    #[tokio::test]
    async fn the_next_translation_waits_for_a_connected_proxy_but_not_for_ever() {
        let snapshots = SnapshotCache::new();
        let keys = [Arc::<str>::from("a")];
        snapshots.publish(&keys[0], Arc::default(), SystemTime::now());
        let time = ManualClock::default();
        let clock = time.clock();
        let paced = || pace(time.now(), Duration::ZERO, &keys, &snapshots, &clock);
        assert!(
            futures::FutureExt::now_or_never(paced()).is_some(),
            "no proxy is connected"
        );
        let _follower = snapshots.follow(&keys[0]);
        completed("the wait for the proxy", time.skip_sleeps_during(paced())).await;
        assert_eq!(time.elapsed(), APPLY_TIMEOUT);
        snapshots.get("a").unwrap().mark_applied();
        assert!(futures::FutureExt::now_or_never(paced()).is_some());
    }

    #[tokio::test]
    async fn the_next_translation_does_not_wait_for_one_fleet_while_another_is_ready() {
        let snapshots = SnapshotCache::new();
        let keys = [Arc::<str>::from("dead"), Arc::from("alive")];
        let mut followers = Vec::new();
        for key in &keys {
            snapshots.publish(key, Arc::default(), SystemTime::now());
            followers.push(snapshots.follow(key));
        }
        let time = ManualClock::default();
        let clock = time.clock();
        let waits = |replaced: &[Arc<str>]| {
            futures::FutureExt::now_or_never(pace(time.now(), Duration::ZERO, replaced, &snapshots, &clock)).is_none()
        };
        assert!(!waits(&keys[..1]), "the other fleet didn't change");
        assert!(waits(&keys));
        snapshots.get("alive").unwrap().mark_applied();
        assert!(!waits(&keys), "the other fleet has applied its change");
        assert_eq!(followers.len(), 2);
    }

    #[test]
    fn cooldown_is_three_times_the_translation_time_up_to_a_limit() {
        assert_eq!(cooldown_after(Duration::from_millis(1)), Duration::from_millis(3));
        assert_eq!(cooldown_after(Duration::from_secs(1)), MAX_COOLDOWN);
    }

    #[test]
    fn translation_is_valid_until_the_first_certificate_expiry() {
        let fleet = |until| Fleet {
            ir_key: "a".into(),
            class: "c".into(),
            gateways: Vec::new(),
            frame: Arc::default(),
            infra: Arc::default(),
            policies: Vec::new(),
            holds_until: until,
        };
        let of = |moments: &[Option<i64>]| Translation {
            fleets: moments
                .iter()
                .map(|until| (until.unwrap_or(0).to_string().into(), Arc::new(fleet(*until))))
                .collect(),
            ..Translation::default()
        };
        let now = Timestamp::from_unix_seconds(1000);
        assert_eq!(
            valid_for(&of(&[None, Some(1070), Some(1030)]), now),
            Duration::from_secs(30)
        );
        assert_eq!(valid_for(&of(&[Some(990)]), now), Duration::from_secs(1));
        assert_eq!(valid_for(&of(&[Some(999_999)]), now), MAX_INTERVAL);
        assert_eq!(valid_for(&of(&[None]), now), MAX_INTERVAL);
    }
}
