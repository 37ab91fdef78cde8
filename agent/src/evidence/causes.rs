//! Gathers what may explain failures, once there are any: probes of endpoints, recent changes, and the errors of
//! scripts.

use std::time::SystemTime;

use futures::StreamExt as _;
use gateway_shared::pipeline::PipelineOutput;
use gateway_shared::reports::facts::ExplainContext;
use gateway_shared::reports::facts::counters::ScriptError;
use gateway_shared::reports::facts::evidence::{LiveEvidence, MaybeKnown, ProxyFacts};
use gateway_shared::reports::facts::sources::Sources;
use gateway_shared::reports::traffic::probes;

use super::EvidenceSources;
use super::logs::ProxyLogReader;
use super::proxy::ReachableProxy;
use crate::request_log::probe;
use crate::translation::journal::milliseconds;

/// How many lines of a local Envoy's log are searched.
const SEARCHED_LOG_LINES: usize = 2_000;
/// The most errors whose ages are kept.
const MAX_SCRIPT_ERRORS: usize = 256;
/// The most characters that are kept of a script's error.
const MAX_MESSAGE_CHARS: usize = 200;

impl EvidenceSources {
    /// `live`, with the evidence for the causes of its failures.
    pub(super) async fn with_causes(&self, outcome: &PipelineOutput, mut live: LiveEvidence) -> LiveEvidence {
        let (Some(log), Some(requests)) = (&self.request_log, &live.requests) else {
            return live;
        };
        let mut has_failures = requests.values().any(|it| !it.others.is_empty());
        let wanted = probes::endpoints_to_probe(&ExplainContext::new(outcome, &Sources::default(), Some(&live)));
        live.probes = probe::all(wanted, self.host.is_some()).await;
        for (ir_key, fleet) in &mut live.fleets {
            let MaybeKnown::Is(proxies) = &mut fleet.proxies else {
                continue;
            };
            let failing = proxies
                .iter_mut()
                .find_map(|ProxyFacts { node, admin, .. }| match admin {
                    Some(MaybeKnown::Is(admin))
                        if admin.counters.scripts.values().any(|it| it.is_recent && it.errors > 0) =>
                    {
                        Some((node, admin))
                    }
                    _ => None,
                });
            let Some((node, admin)) = failing else { continue };
            has_failures = true;
            let reachable = self.reachable(outcome, ir_key).await.unwrap_or_default();
            if let Some((name, proxy)) = reachable.into_iter().find(|(name, _)| name == node) {
                let lines = last_lines(name, proxy).await;
                let now = SystemTime::now();
                let errors = lines
                    .iter()
                    .rev()
                    .filter_map(|line| script_error(line, now))
                    .take(MAX_SCRIPT_ERRORS);
                admin.counters.script_error = errors.reduce(|mut latest, earlier| {
                    latest.ages.extend(earlier.ages);
                    latest
                });
            }
        }
        if has_failures {
            live.changes = log.journal.recent_changes(SystemTime::now());
        }
        live
    }
}

/// The end of a proxy's log; empty if it can't be read.
async fn last_lines(name: String, proxy: ReachableProxy<'_>) -> Vec<String> {
    match proxy {
        ReachableProxy::Local { admin, log } => {
            let lines = Box::pin(ProxyLogReader::new(name, admin, log).read(SEARCHED_LOG_LINES, false))
                .next()
                .await;
            lines.and_then(Result::ok).map(|it| it.lines).unwrap_or_default()
        }
        ReachableProxy::Pod { pods, pod } => pods
            .last_lines(&pod)
            .await
            .unwrap_or_default()
            .lines()
            .map(str::to_owned)
            .collect(),
    }
}

/// Reads `[2026-01-31 12:00:05.123]… script log: [string "function envoy_on_request(h)..."]:3: attempt to index …`.
fn script_error(line: &str, now: SystemTime) -> Option<ScriptError> {
    let (head, rest) = line.split_once("script log: [string \"")?;
    let (number, message) = rest.split_once("\"]:")?.1.split_once(": ")?;
    let message = message.chars().take(MAX_MESSAGE_CHARS).collect();
    let age = least_age(head, now).unwrap_or_default();
    Some(ScriptError {
        line: number.parse().ok()?,
        message,
        ages: vec![age],
    })
}

/// The least age of a log line, in milliseconds. Envoy writes its local time, and time zones differ by quarters of an
/// hour.
fn least_age(line: &str, now: SystemTime) -> Option<u64> {
    const QUARTER: u64 = 15 * 60 * 1000;
    /// How far Envoy's clock may be ahead.
    const SKEW: u64 = 60 * 1000;
    let mut numbers = line.split_once(']')?.0.rsplit([':', '.']).map(str::parse::<u16>);
    let mut next = || numbers.next()?.ok().map(u64::from);
    let written = next()? + next()? * 1000 + next()? * 60 * 1000;
    Some(((milliseconds(now) + SKEW).checked_sub(written)? % QUARTER).saturating_sub(SKEW))
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[test]
    fn a_script_error_has_its_line_its_message_and_its_age_in_any_time_zone() {
        // 2026-01-31 12:00:10 UTC
        let now = SystemTime::UNIX_EPOCH + Duration::from_secs(1_769_860_810);
        let error = |time: &str| {
            let line = format!("[2026-01-31 {time}][7][error][lua] script log: [string \"function f(h)...\"]:3: no: x");
            script_error(&line, now).unwrap()
        };
        assert_eq!(
            error("12:00:05.250"),
            ScriptError {
                line: 3,
                message: "no: x".to_owned(),
                ages: vec![4750]
            }
        );
        assert_eq!([error("17:45:05.250").ages, error("12:00:12.000").ages], [[4750], [0]]);
    }
}
