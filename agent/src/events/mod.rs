//! Emits Events, as shown by `kubectl describe`, on objects whose configuration a proxy rejects or that can't be served
//! (design §6 rules 14 and 20). Each replica reports on the proxies connected to it.

mod complaint;

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::{Duration, Instant};

use gateway_shared::reports::facts::evidence::Known;
use kube::Client;
use kube::runtime::events::{Event, EventType, Recorder, Reporter};
use tokio::sync::watch::Receiver;
use tokio_util::sync::CancellationToken;
use tracing::{info, warn};

use crate::evidence::rate_limits::RateLimits;
use crate::translation::{Latest, Translated};
use crate::xds::ledger::Ledger;
use complaint::{Complaint, EventThrottle, Notice, complaints};

/// How often to check for new complaints.
const PERIOD: Duration = Duration::from_secs(2);
/// How often to check whether the rate limit service is connected, which may query other agents.
const SERVICE_PERIOD: Duration = Duration::from_secs(15);
/// The `action` of our Events: sending configuration to proxies.
const ACTION: &str = "Configure";

/// The Event writer and its inputs.
pub struct Events {
    /// The API server.
    pub client: Client,
    /// The `controllerName` of our classes.
    pub controller: String,
    /// The name of our pod.
    pub pod: String,
    /// Whether we lead.
    pub leads: Receiver<bool>,
    /// The latest translation.
    pub latest: Latest,
    /// What was delivered to proxies.
    pub ledger: Ledger,
    /// The state of the rate limit service; `None` if there is none.
    pub rate_limits: Option<RateLimits>,
}

impl Events {
    /// Writes Events until `stop`.
    pub async fn run(self, stop: CancellationToken) {
        let Self { client, controller, pod, leads, latest, ledger, rate_limits } = self;
        let recorder = Recorder::new(client, Reporter { controller, instance: Some(pod) });
        let mut said = EventThrottle::default();
        let mut failed = false;
        let mut of_objects: Option<(Arc<Translated>, BTreeSet<Complaint>)> = None;
        let (mut uncounted, mut asked) = (None, Instant::now());
        while stop.run_until_cancelled(tokio::time::sleep(PERIOD)).await.is_some() {
            let Some(translated) = latest.borrow().clone() else { continue };
            let leads = *leads.borrow();
            let mut complaints = complaints(&ledger.read(), &translated.outcome, leads);
            if leads {
                if of_objects.as_ref().is_none_or(|(seen, _)| !Arc::ptr_eq(seen, &translated)) {
                    let looked_at = Arc::clone(&translated);
                    let found = tokio::task::spawn_blocking(move || complaint::of_objects(&looked_at.outcome)).await;
                    of_objects = Some((Arc::clone(&translated), found.unwrap_or_default()));
                }
                complaints.extend(of_objects.iter().flat_map(|(_, found)| found.iter().cloned()));
                if let Some(rate_limits) = rate_limits.as_ref().filter(|_| asked.elapsed() > SERVICE_PERIOD) {
                    uncounted = Some(rate_limits.facts().await).filter(|facts| facts.connected == Known::Is(0));
                    asked = Instant::now();
                }
                let uncounted = uncounted.iter().flat_map(|facts| complaint::uncounted(&translated.outcome, facts));
                complaints.extend(uncounted);
            }
            for complaint in said.fresh(complaints, Instant::now()) {
                let outcome = Arc::clone(&translated.outcome);
                // Finding the object that caused it scans every route.
                let notices = tokio::task::spawn_blocking(move || complaint.notices(&outcome)).await;
                for notice in notices.unwrap_or_default() {
                    say(&recorder, notice, &mut failed).await;
                }
            }
        }
    }
}

/// Writes one Event. Of consecutive failures, only the first is logged.
async fn say(recorder: &Recorder, notice: Notice, failed: &mut bool) {
    let Notice { on, reason, note } = notice;
    info!(kind = on.kind, namespace = on.namespace, name = on.name, reason, "{note}");
    let event = Event {
        type_: EventType::Warning,
        reason: reason.to_owned(),
        note: Some(note),
        action: ACTION.to_owned(),
        secondary: None,
    };
    let written = recorder.publish(&event, &on).await;
    if let Err(error) = &written
        && !*failed
    {
        warn!(%error, "can't create an Event; the problem it reports is in the log");
    }
    *failed = written.is_err();
}
