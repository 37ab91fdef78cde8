//! The translation loop: turns each set of objects into an outcome. The latest set wins; nothing queues.

use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant, SystemTime};

use gateway_shared::api::kubernetes::metadata::Timestamp;
use gateway_shared::config::Config;
use gateway_shared::extension_server::HookResponses;
use gateway_shared::pipeline::{self, PipelineOutput};
use gateway_shared::resources::Resources;
use gateway_shared::resources::envoy_versions::OlderProxies;
use gateway_shared::resources::externals::{Externals, FetchRequests};
use gateway_shared::translate::translate::Translation;
use gateway_shared::xds::table::{ResourceType, XdsResources};
use tokio::sync::{mpsc, watch};
use tokio_util::sync::CancellationToken;
use tracing::{debug, error, info, warn};

use crate::infra::host::ports::PortOwners;
use crate::metrics::Metrics;
use crate::program::clock::Clock;
use crate::program::waiting::{changed, send_if_changed};
use crate::provider::LoadedObjects;
use crate::telemetry::trace::Trace;
use crate::translation::journal::Journal;
use crate::translation::quarantine::{NackVerdict, Quarantine};
use crate::translation::quarantine_store::QuarantineChannels;
use crate::translation::retention::RetainedProxies;
use crate::xds::cache::{PublishResult, SnapshotCache};
use crate::xds::metrics::XdsMetrics;

pub mod attribution;
mod authentication;
pub mod journal;
pub(super) mod metrics;
pub mod quarantine;
pub mod quarantine_store;
pub(super) mod retention;
pub mod unprotected;

/// The longest time between translations, in case the system clock is changed.
const MAX_INTERVAL: Duration = Duration::from_mins(10);

/// How long the first translation waits for external data. Until then proxies keep their configuration from another
/// agent, instead of losing every route whose policy needs a look-up first.
const FIRST_FETCH_TIMEOUT: Duration = Duration::from_secs(10);

/// The longest cooldown after a translation.
const MAX_COOLDOWN: Duration = Duration::from_millis(100);

/// The longest time that the next translation waits for proxies to apply the last one.
const APPLY_TIMEOUT: Duration = Duration::from_millis(500);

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
    pub trace: Trace,
}

/// A watch of the latest translation; `None` before the first.
pub type LatestTranslation = watch::Receiver<Option<Arc<PublishedTranslation>>>;

/// The cache kept from one translation to the next. Previews start with a copy.
#[derive(Clone, Debug, Default)]
pub struct SharedCache(Arc<Mutex<pipeline::Cache>>);

impl SharedCache {
    /// A copy, once a translation that is under way has ended.
    pub fn copy(&self) -> pipeline::Cache {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    fn translate(&self, resources: &Resources, config: &Config) -> PipelineOutput {
        let mut kept = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        // A translation that panics leaves the cache empty.
        let mut cache = std::mem::take(&mut *kept);
        let outcome = pipeline::run(resources, config, &mut cache);
        *kept = cache;
        outcome
    }
}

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
    pub journal: Journal,
    /// The agent's metrics.
    pub metrics: Metrics,
    /// The xDS metrics.
    pub xds_metrics: XdsMetrics,
    /// Which fleet owns which port, when all proxies are on one host.
    pub ports: Option<Arc<Mutex<PortOwners>>>,
    /// Starts the trace of each change.
    pub tracer: Trace,
}

/// The channels for requesting and receiving external data.
#[derive(Debug)]
pub struct ExternalChannels {
    /// The OIDC discovery documents and Wasm modules to fetch.
    pub wanted: watch::Sender<Arc<FetchRequests>>,
    /// The results of those fetches.
    pub answers: watch::Receiver<Arc<Externals>>,
    /// What extension servers answered.
    pub servers: watch::Receiver<Arc<HookResponses>>,
    /// The versions of the connected proxies.
    pub older_proxies: watch::Receiver<Arc<OlderProxies>>,
}

impl ExternalChannels {
    /// Requests everything in `wanted`. Returns whether `answers` still lacks any of it.
    fn request(&self, wanted: &FetchRequests, answers: &Externals) -> bool {
        self.wanted.send_if_modified(|asked| {
            let differs = **asked != *wanted;
            if differs {
                *asked = Arc::new(wanted.clone());
            }
            differs
        });
        !answers.missing_urls(wanted).is_empty()
    }
}

/// The inputs of the quarantine.
#[derive(Debug)]
pub struct QuarantineInputs {
    /// Verdicts from the proxies' current NACKs and ACKs.
    pub verdicts: mpsc::Receiver<NackVerdict>,
    /// The persisted quarantine, shared with earlier and other agents.
    pub remembered: QuarantineChannels,
}

/// Translates every new set of objects, and again when external data arrives or proxies reject an object, until `stop`.
pub async fn run(
    mut objects: watch::Receiver<Option<Arc<LoadedObjects>>>,
    mut external: ExternalChannels,
    QuarantineInputs {
        mut verdicts,
        remembered: QuarantineChannels { mut known, held },
    }: QuarantineInputs,
    config: Arc<Config>,
    outputs: TranslationOutputs,
    stop: CancellationToken,
) {
    let mut retained = RetainedProxies::default();
    let mut quarantine = Quarantine::default();
    quarantine.restore(&known.borrow_and_update());
    let mut seen = SystemTime::now();
    let mut trigger = "objects";
    let answered_by = Instant::now() + FIRST_FETCH_TIMEOUT;
    loop {
        let loaded = objects.borrow_and_update().clone();
        let configured = Arc::clone(&config);
        let mut holds_for = MAX_INTERVAL;
        let mut cooldown = Duration::ZERO;
        let mut replaced = Vec::new();
        if let Some(loaded) = loaded {
            outputs
                .metrics
                .loaded(loaded.resources.len(), loaded.errors.len(), loaded.warnings.len());
            let started = Instant::now();
            let mut change = outputs.tracer.span("change", started);
            change.text("gateway.trigger", trigger);
            let trace = change.children();
            let mut translating = trace.span("translate", started);
            translating.count("gateway.objects", loaded.resources.len());
            let now = now();
            let mut resources = Resources::clone(&loaded.resources);
            if let Some(now) = now {
                resources.set_now(now);
            }
            let answers = Arc::clone(&external.answers.borrow_and_update());
            resources.set_externals(Arc::clone(&answers));
            resources.set_hook_responses(Arc::clone(&external.servers.borrow_and_update()));
            resources.set_older_proxies(Arc::clone(&external.older_proxies.borrow_and_update()));
            retained.restore(&mut resources);
            let rolled_back = quarantine.apply(&mut resources, loaded.complete);
            send_if_changed(&held, quarantine.held());
            outputs.metrics.quarantined(held.borrow().len());
            let cache = outputs.cache.clone();
            match tokio::task::spawn_blocking(move || cache.translate(&resources, &configured)).await {
                Ok(mut outcome) => {
                    translating.count("gateway.routes", outcome.translation.routes.len());
                    translating.count("gateway.fleets", outcome.snapshots.len());
                    drop(translating);
                    for (key, why) in rolled_back {
                        if let Some(snapshot) = outcome.snapshots.get_mut(&key) {
                            snapshot.without = Some(why.into());
                        }
                    }
                    let is_open = external.request(&outcome.translation.wanted, &answers);
                    let remaining = answered_by.saturating_duration_since(Instant::now());
                    if is_open && outputs.latest.borrow().is_none() && !remaining.is_zero() {
                        debug!(
                            "the first translation is waiting for OIDC discovery, Wasm downloads or extension servers"
                        );
                        holds_for = remaining;
                    } else {
                        holds_for = valid_for(&outcome.translation, now);
                        replaced = publish(outcome, loaded, seen, started, trace, &outputs);
                        cooldown = cooldown_after(started.elapsed());
                    }
                }
                Err(broken) => {
                    // A bug of ours: the last good snapshots stay, and the next translation starts with an empty cache.
                    outputs.metrics.panicked();
                    translating.fail("translation panicked");
                    drop(translating);
                    error!(%broken, "translation panicked; still serving the previous snapshot");
                }
            }
        }
        let ended = Instant::now();
        trigger = tokio::select! {
            () = stop.cancelled() => return,
            () = tokio::time::sleep(holds_for) => "timer",
            // If the provider ends, its own task reports that.
            () = changed(&mut objects) => "objects",
            () = changed(&mut external.answers) => "download",
            () = changed(&mut external.servers) => "extension-server",
            () = changed(&mut external.older_proxies) => "envoy-version",
            () = changed(&mut known) => {
                quarantine.restore(&known.borrow_and_update());
                "quarantine"
            }
            Some(verdict) = verdicts.recv() => {
                match verdict {
                    NackVerdict::Nacked(suspects) => quarantine.add(suspects),
                    NackVerdict::Acked => quarantine.release_group(),
                }
                "quarantine"
            }
        };
        seen = SystemTime::now();
        let paced = pace(ended, cooldown, &replaced, &outputs.snapshots, &Clock::System);
        if stop.run_until_cancelled(paced).await.is_none() {
            return;
        }
    }
}

/// Waits until `cooldown` has passed since the last translation `ended`, and a proxy of each fleet whose snapshot it
/// `replaced` has applied it. Envoy would not read a newer snapshot any sooner, so a burst costs one translation per
/// ACK.
async fn pace(ended: Instant, cooldown: Duration, replaced: &[Arc<str>], snapshots: &SnapshotCache, clock: &Clock) {
    if clock.now() < ended + cooldown {
        clock.sleep_until(ended + cooldown).await;
    }
    if clock.now() < ended + APPLY_TIMEOUT {
        let applied = futures::future::join_all(replaced.iter().map(|key| snapshots.applied(key)));
        // A proxy that doesn't reply must not hold up the others.
        clock.timeout_at(ended + APPLY_TIMEOUT, applied).await;
    }
}

/// The cooldown after a translation that took `took`. A change after a quiet period is translated at once. A stream of
/// changes is batched, so that thousands of new objects don't cause thousands of full translations.
fn cooldown_after(took: Duration) -> Duration {
    took.saturating_mul(3).min(MAX_COOLDOWN)
}

/// The current time, for checking certificate validity.
fn now() -> Option<Timestamp> {
    let seconds = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH).ok()?.as_secs();
    Timestamp::from_unix_seconds(i64::try_from(seconds).ok()?)
}

/// How long a translation made at `now` stays valid if nothing changes: until a certificate expires or becomes valid.
fn valid_for(translation: &Translation, now: Option<Timestamp>) -> Duration {
    let until = translation.fleets.values().filter_map(|fleet| fleet.holds_until).min();
    let seconds = until
        .zip(now)
        .map(|(until, now)| until.saturating_sub(now.unix_seconds()).max(1));
    seconds
        .and_then(|seconds| u64::try_from(seconds).ok())
        .map_or(MAX_INTERVAL, |it| Duration::from_secs(it).min(MAX_INTERVAL))
}

/// Publishes an outcome whose objects arrived at `seen`. A fleet without a usable new snapshot keeps its current one.
/// Returns the IR keys that got a new snapshot.
fn publish(
    mut outcome: PipelineOutput,
    loaded: Arc<LoadedObjects>,
    seen: SystemTime,
    started: Instant,
    trace: Trace,
    outputs: &TranslationOutputs,
) -> Vec<Arc<str>> {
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
    let mut problems = 0_usize;
    let mut held = 0_usize;
    let mut replaced = Vec::new();
    for (key, snapshot) in &outcome.snapshots {
        problems = problems.saturating_add(snapshot.problems.len());
        if let Some(reason) = &snapshot.held_back {
            held = held.saturating_add(1);
            let fault = reason.faults.first().map(ToString::to_string).unwrap_or_default();
            warn!(ir_key = %key, fault, "the new configuration is invalid; still serving the previous snapshot");
            outputs.xds_metrics.snapshot_created(false);
            // The fault may quote the objects, so it stays in the log.
            let mut span = trace.span("xds.publish", Instant::now());
            span.text("gateway.fleet", key);
            span.fail("the new configuration is invalid");
            // If this agent has no earlier snapshot, proxies keep what another agent gave them.
            continue;
        }
        // Don't serve a snapshot that extension servers have yet to process.
        if outcome.translation.keeps_current_config(key) || !snapshot.open.is_empty() {
            continue;
        }
        let before = outputs.snapshots.get(key);
        let publishing = Instant::now();
        match outputs
            .snapshots
            .publish_for(Some(outcome.envoy_version(key)), key, Arc::clone(&snapshot.table), now)
        {
            PublishResult::Unchanged => {}
            PublishResult::Created | PublishResult::Replaced => {
                outputs
                    .journal
                    .published(key, before.as_ref().map(|it| &*it.table), &snapshot.table, now);
                info!(ir_key = %key, version = snapshot.table.version(), "published a snapshot");
                outputs.xds_metrics.snapshot_created(true);
                trace_publication(&trace, key, &snapshot.table, publishing);
                replaced.push(Arc::clone(key));
            }
        }
    }
    for key in outputs.snapshots.keys() {
        if outcome.snapshots.contains_key(&key) {
            continue;
        }
        if !outcome.translation.keeps_current_config(&key) {
            info!(ir_key = %key, "removed the snapshot: no Gateway needs it");
            outputs.snapshots.remove(&key, now);
            outputs.journal.remove_fleet(&key);
        } else if before
            .as_ref()
            .is_some_and(|before| before.outcome.snapshots.contains_key(&key))
        {
            warn!(ir_key = %key, "the GatewayClass is deleted or invalid; still serving the previous snapshot");
        }
    }
    outputs.xds_metrics.snapshots(outcome.snapshots.len());
    outputs.metrics.translated(started.elapsed(), problems, held);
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

/// Records the span of publishing `table` for the fleet `key`.
fn trace_publication(trace: &Trace, key: &str, table: &XdsResources, started: Instant) {
    if !trace.is_recording() {
        return;
    }
    let resources = || ResourceType::ALL.into_iter().flat_map(|kind| table.of(kind).iter());
    let mut span = trace.span("xds.publish", started);
    span.text("gateway.fleet", key);
    span.text("gateway.xds.version", table.version());
    span.count("gateway.xds.resources", resources().count());
    span.count(
        "gateway.xds.bytes",
        resources().map(|resource| resource.body.len()).sum(),
    );
}

#[cfg(test)]
mod tests {
    use gateway_shared::api::any_object::AnyObject;
    use gateway_shared::api::envoy_gateway::defaults::CONTROLLER_NAME;
    use gateway_shared::api::envoy_proxy::EnvoyProxy;
    use gateway_shared::api::gateway_api::gateway::Gateway;
    use gateway_shared::api::gateway_api::gateway_class::GatewayClass;
    use gateway_shared::pipeline::HeldBack;
    use gateway_shared::translate::fleets::fleet::Fleet;
    use serde_json::json;

    use super::*;
    use crate::program::clock::ManualClock;
    use crate::program::test_waiting::completed;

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
            serde_json::from_value::<GatewayClass>(class).unwrap().into(),
            serde_json::from_value::<Gateway>(gateway).unwrap().into(),
        ];
        objects.extend(more);
        pipeline::run(&objects.into_iter().collect(), &Config::default(), cache)
    }

    fn parameters(spec: serde_json::Value) -> AnyObject {
        let json = json!({"metadata": {"name": "p", "namespace": "n"}, "spec": spec});
        serde_json::from_value::<EnvoyProxy>(json).unwrap().into()
    }

    fn test_outputs() -> TranslationOutputs {
        let metrics = Metrics::default();
        let xds_metrics = metrics.with_registry(XdsMetrics::new);
        let snapshots = SnapshotCache::new();
        let latest = watch::channel(None).0;
        TranslationOutputs {
            snapshots,
            latest,
            cache: SharedCache::default(),
            journal: Journal::default(),
            metrics,
            xds_metrics,
            ports: None,
            tracer: Trace::default(),
        }
    }

    #[test]
    fn fleets_keep_their_snapshots_while_the_parameters_of_their_class_are_missing() {
        for (spec, key) in [(json!({"mergeGateways": true}), "eg"), (json!({}), "n/g")] {
            let outputs = test_outputs();
            let mut cache = pipeline::Cache::default();
            let published = |outcome| {
                publish(
                    outcome,
                    Arc::default(),
                    SystemTime::now(),
                    Instant::now(),
                    Trace::default(),
                    &outputs,
                );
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
        let publish = |outcome| {
            publish(
                outcome,
                Arc::default(),
                SystemTime::now(),
                Instant::now(),
                Trace::default(),
                &outputs,
            )
        };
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
        let time = ManualClock::new();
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
