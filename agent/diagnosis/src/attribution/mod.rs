//! Turns NACKs into verdicts about objects. Translation runs ahead of the proxies, so each reply is judged by the
//! translation that it answers, which is often not the latest.

mod bisection;
mod history;
mod suspects;

use std::collections::BTreeSet;
use std::time::Duration;

use gateway_agent_controller::translation::quarantine::NackVerdict;
use gateway_agent_controller::translation::{LatestTranslation, PublishedTranslation};
use gateway_agent_xds::ledger::Ledger;
use gateway_pipeline::PipelineOutput;
use tokio::sync::mpsc;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use self::bisection::{Bisection, StepEnd};
use self::history::{History, NackedResource, nacked_resources};
use self::suspects::find_suspects;

/// How often the ledger is polled for ACKs during a bisection.
const ACK_POLL_INTERVAL: Duration = Duration::from_millis(20);
/// How long a bisection step waits for proxies that neither ACK nor NACK.
const BISECTION_STEP_TIMEOUT: Duration = Duration::from_secs(10);

/// Turns the proxies' NACKs and ACKs into verdicts about objects, until `stop`.
pub async fn run(
    mut latest: LatestTranslation,
    ledger: Ledger,
    verdicts: mpsc::Sender<NackVerdict>,
    stop: CancellationToken,
) {
    let mut attribution = Attribution::default();
    loop {
        tokio::select! {
            () = stop.cancelled() => return,
            changed = latest.changed() => if changed.is_err() {
                return;
            },
            () = ledger.nacked() => {}
            () = tokio::time::sleep(ACK_POLL_INTERVAL), if attribution.awaits_acks() => {}
        }
        let Some(translated) = latest.borrow_and_update().clone() else {
            continue;
        };

        // NACKs are rare, so the ledger is only scanned for them if there is one.
        let mut nacked = BTreeSet::new();
        if ledger.rejecting() > 0 {
            nacked = nacked_resources(&ledger);
        }
        attribution.on_translation(&translated, &ledger);
        attribution.history.record_nacks(&nacked);

        let verdict = attribution
            .judge_next(&nacked, &ledger, &translated.outcome)
            .or_else(|| attribution.finish_bisection_step(&ledger));
        if let Some(verdict) = verdict {
            attribution.step += 1;
            attribution.step_served_at = None;
            if verdicts.send(verdict).await.is_err() {
                return;
            }
        }
    }
}

/// What is remembered in order to blame objects for NACKs.
#[derive(Debug, Default)]
struct Attribution {
    history: History,
    /// The rejected resources that were already examined.
    judged: BTreeSet<NackedResource>,
    bisection: Bisection,
    /// How many verdicts were given. Only replies to translations that followed all of them count.
    step: u64,
    /// When the first such translation was published.
    step_served_at: Option<Instant>,
}

impl Attribution {
    /// Whether a step of a bisection is being served.
    fn awaits_acks(&self) -> bool {
        self.bisection.is_running() && self.step_served_at.is_some()
    }

    fn on_translation(&mut self, translated: &PublishedTranslation, ledger: &Ledger) {
        if !self.history.push(translated) {
            return;
        }
        self.history.prune(ledger);
        // A rejected resource that disappears and comes back is judged again.
        self.judged.retain(|nacked| self.history.keeps_without_return(nacked));
        if translated.verdicts == self.step {
            self.step_served_at.get_or_insert_with(Instant::now);
        }
    }

    /// The verdict on the first of `nacked` that wasn't examined before, and for which an object can be blamed.
    fn judge_next(
        &mut self,
        nacked: &BTreeSet<NackedResource>,
        ledger: &Ledger,
        latest: &PipelineOutput,
    ) -> Option<NackVerdict> {
        for resource in nacked {
            if self.judged.contains(resource) {
                continue;
            }
            // A proxy may NACK before its translation arrives here. Then that translation brings the loop back.
            let Some(rejection) = self.history.rejection(resource, self.step, ledger) else {
                continue;
            };
            self.judged.insert(resource.clone());
            if let Some(verdict) = self.bisection.on_nack(find_suspects(&rejection, latest)) {
                return Some(verdict);
            }
        }
        None
    }

    /// Ends the current step of a bisection, if all proxies have ACKed it or it has timed out.
    fn finish_bisection_step(&mut self, ledger: &Ledger) -> Option<NackVerdict> {
        if !self.bisection.is_running() {
            return None;
        }
        let served_at = self.step_served_at?;
        if self.history.is_acked(self.step, ledger) {
            self.bisection.end_step(StepEnd::Acked)
        } else if served_at.elapsed() > BISECTION_STEP_TIMEOUT {
            self.bisection.end_step(StepEnd::TimedOut)
        } else {
            None
        }
    }
}
