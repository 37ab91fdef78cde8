//! Reads and overrides the log levels of proxies. Overrides expire automatically, since users forget to revert them.

use std::collections::{BTreeMap, HashMap};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use gateway_shared::infra::log_levels;
use gateway_shared::inspect::levels::{ProxyLevels, configured, overridden_loggers, requests};
use gateway_shared::inspect::traffic::UnresponsiveProxy;
use gateway_shared::pipeline::PipelineOutput;
use tokio::task::AbortHandle;
use tokio_util::sync::{CancellationToken, WaitForCancellationFutureOwned};
use tokio_util::task::TaskTracker;

use super::EvidenceSources;
use super::admin::AdminConnection;

/// A fleet and one of its proxies; an empty name means all of them.
type ProxySelector = (Arc<str>, String);

/// The levels of proxies, and those that gave no answer.
type LevelResponses = (Vec<ProxyLevels>, Vec<UnresponsiveProxy>);

/// The log level overrides that have yet to be reverted.
#[derive(Clone, Debug)]
pub struct LogLevelOverrides {
    pending: Arc<Mutex<HashMap<ProxySelector, (Instant, AbortHandle)>>>,
    tasks: TaskTracker,
    stop: CancellationToken,
}

impl LogLevelOverrides {
    /// Starts with no overrides. They are also reverted on `stop`; shutdown waits for `tasks`.
    pub fn new(tasks: TaskTracker, stop: CancellationToken) -> Self {
        Self {
            pending: Arc::default(),
            tasks,
            stop,
        }
    }

    /// Resolves when the agent stops, for ending unbounded response streams.
    pub fn stopped(&self) -> WaitForCancellationFutureOwned {
        self.stop.clone().cancelled_owned()
    }

    /// Sets `levels` on the proxies of `selector`, and reverts them after `after`. Runs to completion even if the
    /// caller is cancelled. If it fails, an earlier override keeps its expiry.
    pub async fn apply(
        &self,
        evidence: EvidenceSources,
        outcome: Arc<PipelineOutput>,
        selector: ProxySelector,
        levels: BTreeMap<String, String>,
        after: Duration,
    ) -> LevelResponses {
        let changes = self.clone();
        let made = self.tasks.spawn(async move {
            let (ir_key, proxy) = &selector;
            let responses = evidence.levels(&outcome, ir_key, selected_proxy(proxy), &levels).await;
            // A proxy that didn't respond may still have applied the change.
            if !responses.0.is_empty() || changes.seconds_left(ir_key, proxy).is_none() {
                changes.schedule_revert(evidence, outcome, selector, after);
            }
            responses
        });
        made.await.unwrap_or_default()
    }

    /// Schedules the revert for the proxies of `selector`, replacing any earlier schedule.
    fn schedule_revert(
        &self,
        evidence: EvidenceSources,
        outcome: Arc<PipelineOutput>,
        selector: ProxySelector,
        after: Duration,
    ) {
        let stop = self.stop.clone();
        let pending = Arc::clone(&self.pending);
        let target = selector.clone();
        let task = self.tasks.spawn(async move {
            tokio::select! {
                () = tokio::time::sleep(after) => {}
                () = stop.cancelled() => {}
            }
            let (ir_key, proxy) = &target;
            let levels = configured_levels(&outcome, ir_key);
            for UnresponsiveProxy { proxy, why } in evidence
                .levels(&outcome, ir_key, selected_proxy(proxy), &levels)
                .await
                .1
            {
                tracing::warn!(proxy, "can't restore the proxy's log level: {why}");
            }
            pending.lock().unwrap_or_else(PoisonError::into_inner).remove(&target);
        });
        let until = Instant::now() + after;
        let earlier = self.lock().insert(selector, (until, task.abort_handle()));
        if let Some((_, task)) = earlier {
            task.abort();
        }
    }

    /// Cancels the scheduled revert for the proxies of `selector`.
    pub fn cancel_revert(&self, selector: &ProxySelector) {
        if let Some((_, task)) = self.lock().remove(selector) {
            task.abort();
        }
    }

    /// The seconds until a proxy's override is reverted.
    pub fn seconds_left(&self, ir_key: &Arc<str>, proxy: &str) -> Option<u64> {
        let pending = self.lock();
        let of = |proxy: &str| pending.get(&(Arc::clone(ir_key), proxy.to_owned()));
        let (until, _) = of(proxy).or_else(|| of(""))?;
        Some(until.saturating_duration_since(Instant::now()).as_secs())
    }

    fn lock(&self) -> std::sync::MutexGuard<'_, HashMap<ProxySelector, (Instant, AbortHandle)>> {
        self.pending.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// The selected proxy; `None` for all proxies.
fn selected_proxy(proxy: &str) -> Option<&str> {
    Some(proxy).filter(|proxy| !proxy.is_empty())
}

/// The configured log levels of a fleet's proxies, without overrides.
pub fn configured_levels(outcome: &PipelineOutput, ir_key: &str) -> BTreeMap<String, String> {
    let infra = outcome
        .translation
        .infra()
        .find(|(key, _)| ***key == *ir_key)
        .map(|(_, infra)| infra);
    let proxy = infra.and_then(|infra| infra.proxy.as_ref()?.config.as_ref());
    configured(&log_levels(&proxy.map(|proxy| proxy.spec.clone()).unwrap_or_default()))
}

impl EvidenceSources {
    /// Applies `change` to the proxies of a fleet, or only to `proxy`, and returns their log levels.
    pub async fn levels(
        &self,
        outcome: &PipelineOutput,
        ir_key: &Arc<str>,
        proxy: Option<&str>,
        change: &BTreeMap<String, String>,
    ) -> LevelResponses {
        let wanted = configured_levels(outcome, ir_key);
        let configured = &wanted;
        let ask = |mut admin: AdminConnection| async move {
            for path in requests(change)? {
                admin.post(&path).await?;
            }
            Ok(overridden_loggers(&admin.post("/logging").await?, configured))
        };
        let (responses, silent) = self.query_each(outcome, ir_key, proxy, ask).await;
        let default = wanted.get("").cloned().unwrap_or_default();
        let levels = |(proxy, others)| ProxyLevels {
            proxy,
            configured: default.clone(),
            others,
            resets_in_seconds: None,
        };
        (responses.into_iter().map(levels).collect(), silent)
    }
}
