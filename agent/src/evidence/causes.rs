//! Gathers what may explain failures, once there are any: probes of endpoints, recent changes, and the errors of scripts.

use std::time::SystemTime;

use futures::StreamExt as _;
use gateway_shared::explain::facts::Facts;
use gateway_shared::explain::facts::counters::ScriptError;
use gateway_shared::explain::facts::evidence::{Known, LiveEvidence, ProxyFacts};
use gateway_shared::explain::facts::sources::Sources;
use gateway_shared::explain::traffic::probes;
use gateway_shared::pipeline::Outcome;

use super::EvidenceSources;
use super::logs::LogFile;
use super::proxy::Proxy;
use crate::request_log::probe;

/// How many lines of a local Envoy's log are searched.
const LINES: usize = 2_000;
/// The most characters that are kept of a script's error.
const MESSAGE: usize = 200;

impl EvidenceSources {
    /// `live`, with the evidence for the causes of its failures.
    pub(super) async fn with_causes(&self, outcome: &Outcome, mut live: LiveEvidence) -> LiveEvidence {
        let (Some(log), Some(requests)) = (&self.request_log, &live.requests) else { return live };
        if requests.values().any(|it| !it.others.is_empty()) {
            live.changes = log.journal.recent_changes(SystemTime::now());
        }
        let wanted = probes::wanted(&Facts::new(outcome, &Sources::default(), Some(&live)));
        live.probes = probe::all(wanted, self.host.is_some()).await;
        for (ir_key, fleet) in &mut live.fleets {
            let Known::Is(proxies) = &mut fleet.proxies else { continue };
            let failing = proxies.iter_mut().find_map(|ProxyFacts { node, admin, .. }| match admin {
                Some(Known::Is(admin)) if admin.counters.scripts.values().any(|it| it.is_recent && it.errors > 0) => {
                    Some((node, admin))
                }
                _ => None,
            });
            let Some((node, admin)) = failing else { continue };
            let reachable = self.reachable(outcome, ir_key).await.unwrap_or_default();
            if let Some((name, proxy)) = reachable.into_iter().find(|(name, _)| name == node) {
                admin.counters.script_error =
                    last_lines(name, proxy).await.iter().rev().find_map(|it| script_error(it));
            }
        }
        live
    }
}

/// The end of a proxy's log; empty if it can't be read.
async fn last_lines(name: String, proxy: Proxy<'_>) -> Vec<String> {
    match proxy {
        Proxy::Here { admin, log } => {
            let lines = Box::pin(LogFile::new(name, admin, log).read(LINES, false)).next().await;
            lines.and_then(Result::ok).map(|it| it.lines).unwrap_or_default()
        }
        Proxy::Pod { pods, pod } => {
            pods.last_lines(&pod).await.unwrap_or_default().lines().map(str::to_owned).collect()
        }
    }
}

/// Reads `… script log: [string "function envoy_on_request(h)..."]:3: attempt to index a nil value`.
fn script_error(line: &str) -> Option<ScriptError> {
    let (_, error) = line.split_once("script log: [string \"")?.1.split_once("\"]:")?;
    let (number, message) = error.split_once(": ")?;
    Some(ScriptError { line: number.parse().ok()?, message: message.chars().take(MESSAGE).collect() })
}
