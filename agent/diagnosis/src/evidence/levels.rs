//! Reads and overrides the log levels of proxies. Overrides expire automatically, since users forget to revert them.

use std::collections::{BTreeMap, HashMap};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use gateway_agent_infra::admin_client::AdminConnection;
use gateway_infra::log_levels;
use gateway_inspect::levels::{ProxyLevels, configured, overridden_loggers, requests};
use gateway_inspect::traffic::UnresponsiveProxy;
use gateway_pipeline::PipelineOutput;
use tokio::task::AbortHandle;
use tokio_util::sync::{CancellationToken, WaitForCancellationFutureOwned};
use tokio_util::task::TaskTracker;

use super::EvidenceSources;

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
        let overrides = self.clone();
        let fleet = Arc::clone(&selector.0);
        let task = self.tasks.spawn(async move {
            let (ir_key, proxy) = &selector;
            let (changed, unresponsive) = evidence.levels(&outcome, ir_key, selected_proxy(proxy), &levels).await;
            // A proxy that didn't respond may still have applied the change.
            if !changed.is_empty() || overrides.seconds_left(ir_key, proxy).is_none() {
                overrides.schedule_revert(evidence, outcome, selector, after);
            }
            (changed, unresponsive)
        });
        task.await.unwrap_or_else(|error| {
            let failure = UnresponsiveProxy {
                proxy: format!("the proxies of {fleet}"),
                why: format!("internal error while setting the log level: {error}"),
            };
            (Vec::new(), vec![failure])
        })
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
            let (_, unresponsive) = evidence.levels(&outcome, ir_key, selected_proxy(proxy), &levels).await;
            for UnresponsiveProxy { proxy, why } in unresponsive {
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
        let for_proxy = pending.get(&(Arc::clone(ir_key), proxy.to_owned()));
        let for_fleet = pending.get(&(Arc::clone(ir_key), String::new()));
        let (until, _) = for_proxy.or(for_fleet)?;
        Some(until.saturating_duration_since(Instant::now()).as_secs())
    }

    fn lock(&self) -> std::sync::MutexGuard<'_, HashMap<ProxySelector, (Instant, AbortHandle)>> {
        self.pending.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// The selected proxy; `None` for all proxies.
pub(crate) fn selected_proxy(proxy: &str) -> Option<&str> {
    Some(proxy).filter(|proxy| !proxy.is_empty())
}

/// The configured log levels of a fleet's proxies, without overrides.
pub fn configured_levels(outcome: &PipelineOutput, ir_key: &str) -> BTreeMap<String, String> {
    let fleet = outcome.translation.infra().find(|(key, _)| ***key == *ir_key);
    let envoy_proxy = fleet.and_then(|(_, infra)| infra.proxy.as_ref()?.config.as_ref());
    let spec = envoy_proxy
        .map(|envoy_proxy| envoy_proxy.spec.clone())
        .unwrap_or_default();
    configured(&log_levels(&spec))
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
        let configured = &configured_levels(outcome, ir_key);
        let change_and_read = |mut admin: AdminConnection| async move {
            for path in requests(change)? {
                admin.post(&path).await?;
            }
            let loggers = admin.post("/logging").await?;
            Ok(overridden_loggers(&loggers, configured))
        };
        let (responses, unresponsive) = self.query_each(outcome, ir_key, proxy, change_and_read).await;

        let default_level = configured.get("").cloned().unwrap_or_default();
        let mut levels = Vec::new();
        for (proxy, others) in responses {
            levels.push(ProxyLevels {
                proxy,
                configured: default_level.clone(),
                others,
                resets_in_seconds: None,
            });
        }
        (levels, unresponsive)
    }
}
