//! Emits Events, as shown by `kubectl describe`, on objects whose configuration a proxy rejects or that can't be
//! served, on Gateways that drain, and on routes that stop requiring authentication or whose traffic fails. Each
//! replica reports on the proxies connected to it.

mod causes;
mod recorder;

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::{Duration, Instant};

use gateway_agent_controller::translation::{LatestTranslation, PublishedTranslation};
use gateway_agent_xds::ledger::Ledger;
use gateway_api::status::live::LiveFleets;
use gateway_errors::error_text;
use gateway_evidence::live::{MaybeKnown, RateLimitFacts};
use gateway_pipeline::PipelineOutput;
use gateway_translate::engine::assembly::RouteId;
use kube::Client;
use kube::runtime::events::{Event, EventType, Reporter};
use tokio::sync::watch::Receiver;
use tokio_util::sync::CancellationToken;
use tracing::{error, info, warn};

use crate::drains::ListenerDrains;
use crate::evidence::rate_limits::RateLimitStatus;
use crate::unprotected::UnprotectedRoutes;
use causes::{EventCause, EventThrottle, PendingEvent};
use recorder::EventRecorder;

/// How often to check for new problems.
const PERIOD: Duration = Duration::from_secs(2);
/// How often to check whether the rate limit service is connected, which may query other agents.
const SERVICE_PERIOD: Duration = Duration::from_secs(15);
/// The most Events on unprotected routes in one [`PERIOD`].
const UNPROTECTED_PER_PERIOD: usize = 20;
/// The same for drains.
const DRAINS_PER_PERIOD: usize = 20;
/// How long a replica that doesn't lead keeps an unprotected route, in case the leader has died without reporting it.
const STANDBY_RETENTION: Duration = Duration::from_mins(1);
/// How long the Event on an unprotected route is retried.
const RETRY_LIMIT: Duration = Duration::from_mins(10);
/// The `action` of the Events on configuration: sending it to proxies.
const CONFIGURE: &str = "Configure";
/// The `action` of the Events on traffic.
const SERVE: &str = "Serve";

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
    /// The listeners that began to drain.
    pub drains: ListenerDrains,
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
            drains,
        } = self;
        let mut publisher = Publisher::new(client, controller, pod);
        let mut throttle = EventThrottle::default();
        let mut leader_checks = LeaderChecks::new(rate_limits, live);

        while stop.run_until_cancelled(tokio::time::sleep(PERIOD)).await.is_some() {
            let Some(translated) = latest.borrow().clone() else {
                continue;
            };

            let is_leader = *is_leader.borrow();
            let mut problems = causes::rejections(&ledger.read());
            if is_leader {
                problems.extend(leader_checks.problems(&translated).await);
                publisher.report_unprotected(&unprotected).await;
            } else {
                unprotected.drop_older_than(STANDBY_RETENTION);
            }

            for drain in drains.take(is_leader, DRAINS_PER_PERIOD) {
                let event = PendingEvent::drain(drain, &translated.outcome);
                // `publish_as` logs the Event and a failure to write it. The metric has the drain too.
                drop(publisher.publish_as(event, EventType::Normal, CONFIGURE).await);
            }
            for problem in throttle.take_due(problems, Instant::now()) {
                publisher.report(problem, &translated).await;
            }
        }
    }
}

/// Finds the problems that are the same on every replica, and that only the leader reports.
struct LeaderChecks {
    rate_limits: Option<RateLimitStatus>,
    live: Receiver<Option<Arc<LiveFleets>>>,
    /// The last translation that was examined, and the problems of its policies.
    examined: Option<(Arc<PublishedTranslation>, BTreeSet<EventCause>)>,
    /// When the rate limit service was last checked.
    service_checked: Instant,
    /// The result of that check, if no service was connected.
    disconnected_service: Option<RateLimitFacts>,
}

impl LeaderChecks {
    fn new(rate_limits: Option<RateLimitStatus>, live: Receiver<Option<Arc<LiveFleets>>>) -> Self {
        Self {
            rate_limits,
            live,
            examined: None,
            service_checked: Instant::now(),
            disconnected_service: None,
        }
    }

    async fn problems(&mut self, translated: &Arc<PublishedTranslation>) -> BTreeSet<EventCause> {
        let mut problems = self.policy_problems(translated).await;
        problems.extend(causes::held_back_fleets(&translated.outcome));
        problems.extend(causes::quarantined_objects(translated));

        self.check_rate_limit_service().await;
        if let Some(facts) = &self.disconnected_service {
            problems.extend(causes::unenforced_rate_limits(&translated.outcome, facts));
        }

        if let Some(live) = &*self.live.borrow() {
            problems.extend(causes::rollout_problems(live));
        }
        problems
    }

    /// The policies that aren't enforced. Each translation is examined once.
    async fn policy_problems(&mut self, translated: &Arc<PublishedTranslation>) -> BTreeSet<EventCause> {
        if let Some((examined, problems)) = &self.examined
            && Arc::ptr_eq(examined, translated)
        {
            return problems.clone();
        }
        let outcome = Arc::clone(&translated.outcome);
        let examining = tokio::task::spawn_blocking(move || causes::policy_problems(&outcome));
        let problems = examining.await.unwrap_or_else(|error| {
            error!(%error, "can't check which policies are not enforced; they get no Events until the next change");
            BTreeSet::new()
        });
        self.examined = Some((Arc::clone(translated), problems.clone()));
        problems
    }

    /// Updates `disconnected_service`, at most once in [`SERVICE_PERIOD`].
    async fn check_rate_limit_service(&mut self) {
        if let Some(rate_limits) = &self.rate_limits
            && self.service_checked.elapsed() > SERVICE_PERIOD
        {
            let facts = rate_limits.facts().await;
            let is_disconnected = facts.connected == MaybeKnown::Is(0);
            self.disconnected_service = is_disconnected.then_some(facts);
            self.service_checked = Instant::now();
        }
    }
}

/// An Event on the traffic of a Route.
pub(crate) struct RouteEvent {
    pub(crate) route: RouteId,
    pub(crate) event_type: EventType,
    pub(crate) reason: &'static str,
    pub(crate) note: String,
}

/// Writes Events to the API server and the log.
pub struct Publisher {
    recorder: EventRecorder,
    /// Whether the last write failed.
    is_failing: bool,
}

impl Publisher {
    /// The publisher of the agent in `pod`.
    pub fn new(client: Client, controller: String, pod: String) -> Self {
        let reporter = Reporter {
            controller,
            instance: Some(pod),
        };
        Self {
            recorder: EventRecorder::new(client, reporter),
            is_failing: false,
        }
    }

    /// Writes `event` on its Route in `outcome`. Returns whether that failed, and may succeed later.
    pub(crate) async fn report_traffic(&mut self, event: RouteEvent, outcome: &PipelineOutput) -> bool {
        let RouteEvent {
            route,
            event_type,
            reason,
            note,
        } = event;
        let metadata = outcome.resources.metadata(route.kind.kind(), &route.key);
        let uid = metadata.and_then(|metadata| metadata.uid.as_deref());
        let event = PendingEvent::on_route(&route, uid, reason, note);
        // `publish_as` logs the Event and a failure to write it.
        let written = self.publish_as(event, event_type, SERVE).await;
        written.is_err_and(|error| !is_permanent(&error))
    }
    /// Writes the Events for `problem`.
    async fn report(&mut self, problem: EventCause, translated: &PublishedTranslation) {
        let outcome = Arc::clone(&translated.outcome);
        // Finding the object that caused it scans every route.
        let finding = tokio::task::spawn_blocking(move || problem.events(&outcome));
        let events = finding.await.unwrap_or_else(|error| {
            error!(%error, "can't find the objects of a problem; it gets no Event");
            Vec::new()
        });
        for event in events {
            // `publish` logs the Event and a failure to write it. A problem that lasts is reported again.
            drop(self.publish(event).await);
        }
    }

    /// Writes the Events of the routes that have waited longest. Unlike other problems, these are found only once, so a
    /// route is queued again if the API server is unavailable.
    async fn report_unprotected(&mut self, routes: &UnprotectedRoutes) {
        for _ in 0..UNPROTECTED_PER_PERIOD {
            let Some((found_at, route)) = routes.pop() else {
                return;
            };
            if let Err(error) = self.publish(PendingEvent::unprotected(&route)).await
                && !is_permanent(&error)
                && found_at.elapsed() < RETRY_LIMIT
            {
                routes.push(found_at, route);
                return;
            }
        }
    }

    /// Writes one warning on configuration.
    async fn publish(&mut self, event: PendingEvent) -> kube::Result<()> {
        self.publish_as(event, EventType::Warning, CONFIGURE).await
    }

    /// Writes one Event. Of consecutive failures, only the first is logged.
    async fn publish_as(&mut self, event: PendingEvent, event_type: EventType, action: &str) -> kube::Result<()> {
        let PendingEvent {
            regarding,
            reason,
            note,
        } = event;
        info!(
            kind = regarding.kind,
            namespace = regarding.namespace,
            name = regarding.name,
            reason,
            "{note}"
        );

        let event = Event {
            type_: event_type,
            reason: reason.to_owned(),
            note: Some(note),
            action: action.to_owned(),
            secondary: None,
        };
        let written = self.recorder.publish(event, regarding).await;
        if let Err(error) = &written
            && !self.is_failing
        {
            warn!(
                error = error_text(error),
                "can't create an Event; the problem it reports is in the log"
            );
        }
        self.is_failing = written.is_err();
        written
    }
}

/// Whether the API server would reject the Event again, for example in a namespace that is being deleted.
fn is_permanent(error: &kube::Error) -> bool {
    matches!(error, kube::Error::Api(status) if matches!(status.code, 403 | 404 | 422))
}
