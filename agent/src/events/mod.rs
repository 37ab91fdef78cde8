//! Emits Events, as shown by `kubectl describe`, on objects whose configuration a proxy rejects or that can't be
//! served, and on routes that stop requiring authentication. Each replica reports on the proxies connected to it.

mod causes;

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::{Duration, Instant};

use gateway_shared::reports::facts::evidence::MaybeKnown;
use gateway_shared::status::live::LiveFleets;
use kube::Client;
use kube::runtime::events::{Event, EventType, Recorder, Reporter};
use tokio::sync::watch::Receiver;
use tokio_util::sync::CancellationToken;
use tracing::{info, warn};

use crate::evidence::rate_limits::RateLimitStatus;
use crate::translation::unprotected::UnprotectedRoutes;
use crate::translation::{LatestTranslation, PublishedTranslation};
use crate::xds::ledger::Ledger;
use causes::{EventCause, EventThrottle, PendingEvent, delivery_problems};

/// How often to check for new problems.
const PERIOD: Duration = Duration::from_secs(2);
/// How often to check whether the rate limit service is connected, which may query other agents.
const SERVICE_PERIOD: Duration = Duration::from_secs(15);
/// The most Events on unprotected routes in one [`PERIOD`].
const UNPROTECTED_PER_PERIOD: usize = 20;
/// How long a replica that doesn't lead keeps an unprotected route, in case the leader has died without reporting it.
const STANDBY_RETENTION: Duration = Duration::from_mins(1);
/// How long the Event on an unprotected route is retried.
const RETRY_LIMIT: Duration = Duration::from_mins(10);
/// The `action` of our Events: sending configuration to proxies.
const ACTION: &str = "Configure";

/// The Event writer and its inputs.
pub struct EventWriter {
    /// The API server.
    pub client: Client,
    /// The `controllerName` of our classes.
    pub controller: String,
    /// The name of our pod.
    pub pod: String,
    /// Whether we lead.
    pub is_leader: Receiver<bool>,
    /// The latest translation.
    pub latest: LatestTranslation,
    /// What was delivered to proxies.
    pub ledger: Ledger,
    /// The live status of fleets.
    pub live: Receiver<Option<Arc<LiveFleets>>>,
    /// The state of the rate limit service; `None` if there is none.
    pub rate_limits: Option<RateLimitStatus>,
    /// The routes that stopped requiring authentication.
    pub unprotected: UnprotectedRoutes,
}

impl EventWriter {
    /// Writes Events until `stop`.
    pub async fn run(self, stop: CancellationToken) {
        let Self {
            client,
            controller,
            pod,
            is_leader,
            latest,
            ledger,
            live,
            rate_limits,
            unprotected,
        } = self;
        let recorder = Recorder::new(
            client,
            Reporter {
                controller,
                instance: Some(pod),
            },
        );
        let mut throttle = EventThrottle::default();
        let mut failed = false;
        let mut of_objects: Option<(Arc<PublishedTranslation>, BTreeSet<EventCause>)> = None;
        let mut uncounted = None;
        let mut last_checked = Instant::now();
        while stop.run_until_cancelled(tokio::time::sleep(PERIOD)).await.is_some() {
            let Some(translated) = latest.borrow().clone() else {
                continue;
            };
            let is_leader = *is_leader.borrow();
            let mut complaints = delivery_problems(&ledger.read(), &translated.outcome, is_leader);
            if is_leader {
                if of_objects
                    .as_ref()
                    .is_none_or(|(seen, _)| !Arc::ptr_eq(seen, &translated))
                {
                    let looked_at = Arc::clone(&translated);
                    let found = tokio::task::spawn_blocking(move || causes::of_objects(&looked_at.outcome)).await;
                    of_objects = Some((Arc::clone(&translated), found.unwrap_or_default()));
                }
                complaints.extend(of_objects.iter().flat_map(|(_, found)| found.iter().cloned()));
                if let Some(rate_limits) = rate_limits.as_ref().filter(|_| last_checked.elapsed() > SERVICE_PERIOD) {
                    uncounted = Some(rate_limits.facts().await).filter(|facts| facts.connected == MaybeKnown::Is(0));
                    last_checked = Instant::now();
                }
                let uncounted = uncounted
                    .iter()
                    .flat_map(|facts| causes::unenforced_rate_limits(&translated.outcome, facts));
                complaints.extend(uncounted);
                complaints.extend(live.borrow().iter().flat_map(|live| causes::of_rollouts(live)));
                report_unprotected(&recorder, &unprotected, &mut failed).await;
            } else {
                unprotected.drop_older_than(STANDBY_RETENTION);
            }
            for complaint in throttle.take_due(complaints, Instant::now()) {
                let outcome = Arc::clone(&translated.outcome);
                // Finding the object that caused it scans every route.
                let notices = tokio::task::spawn_blocking(move || complaint.events(&outcome)).await;
                for notice in notices.unwrap_or_default() {
                    drop(publish_event(&recorder, notice, &mut failed).await);
                }
            }
        }
    }
}

/// Writes the Events of the routes that have waited longest. Unlike other problems, these are found only once, so a
/// route is queued again if the API server is unavailable.
async fn report_unprotected(recorder: &Recorder, routes: &UnprotectedRoutes, failed: &mut bool) {
    for (found, route) in std::iter::from_fn(|| routes.pop()).take(UNPROTECTED_PER_PERIOD) {
        match publish_event(recorder, PendingEvent::unprotected(&route), failed).await {
            // For example in a namespace that is being deleted.
            Err(kube::Error::Api(status)) if matches!(status.code, 403 | 404 | 422) => {}
            Err(_) if found.elapsed() < RETRY_LIMIT => return routes.push(found, route),
            Ok(()) | Err(_) => {}
        }
    }
}

/// Writes one Event. Of consecutive failures, only the first is logged.
async fn publish_event(recorder: &Recorder, notice: PendingEvent, failed: &mut bool) -> kube::Result<()> {
    let PendingEvent {
        regarding,
        reason,
        note,
    } = notice;
    info!(
        kind = regarding.kind,
        namespace = regarding.namespace,
        name = regarding.name,
        reason,
        "{note}"
    );
    let event = Event {
        type_: EventType::Warning,
        reason: reason.to_owned(),
        note: Some(note),
        action: ACTION.to_owned(),
        secondary: None,
    };
    let written = recorder.publish(&event, &regarding).await;
    if let Err(error) = &written
        && !*failed
    {
        warn!(%error, "can't create an Event; the problem it reports is in the log");
    }
    *failed = written.is_err();
    written
}
