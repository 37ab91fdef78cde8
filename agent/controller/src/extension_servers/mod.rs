//! Makes the extension server calls that the latest translation requests. The responses are input to the next
//! translation. Each is cached as long as its request is unchanged, even while the server is down.

use std::collections::{BTreeMap, BTreeSet};
use std::hash::{DefaultHasher, Hash as _, Hasher as _};
use std::sync::Arc;
use std::time::{Duration, Instant};

use futures::StreamExt as _;
use futures::stream::FuturesUnordered;
use gateway_agent_support::grpc_client::connection::{GrpcClient, TlsSecrets};
use gateway_agent_support::grpc_client::settings::ServerSettings;
use gateway_agent_support::program::waiting::{Backoff, changed, sleep_until, with_jitter};
use gateway_api::envoy_gateway::extension::XdsTranslatorHook;
use gateway_api::extension_server::{HookRequest, HookRequestId, HookResponse, HookResponses};
use gateway_resources::Resources;
use gateway_xds::hook_response_error;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;
use tracing::{info, warn};

use crate::translation::LatestTranslation;

/// The initial backoff after a failed call.
const INITIAL_BACKOFF: Duration = Duration::from_secs(1);
/// The maximum backoff.
const MAX_BACKOFF: Duration = Duration::from_secs(30);
/// How long until a response is refreshed. A server may respond differently after an upgrade.
const REFRESH_INTERVAL: Duration = Duration::from_mins(5);
/// The maximum number of concurrent calls to one server.
const MAX_CONCURRENT_CALLS: usize = 8;
/// How long responses are batched, so that thousands of them don't each trigger a translation.
const BATCH_DELAY: Duration = Duration::from_millis(50);
/// How long responses wait for the other failed calls of a server that has recovered.
const RECOVERY_DELAY: Duration = Duration::from_secs(2);

/// The state of one request.
#[derive(Debug)]
struct HookCall {
    question: Arc<HookRequest>,
    answer: Option<Arc<HookResponse>>,
    backoff: Backoff,
    /// When to call next; `None` while a call is in flight.
    due: Option<Instant>,
    /// Whether the call in flight may have missed a change.
    is_outdated: bool,
}

impl HookCall {
    const fn new(question: Arc<HookRequest>, now: Instant) -> Self {
        Self {
            question,
            answer: None,
            backoff: Backoff::new(INITIAL_BACKOFF, MAX_BACKOFF),
            due: Some(now),
            is_outdated: false,
        }
    }

    fn has_failed(&self) -> bool {
        matches!(self.answer.as_deref(), Some(HookResponse::Failed { .. }))
    }

    /// Calls again now, or after the call in flight.
    const fn repeat(&mut self, now: Instant) {
        match &mut self.due {
            Some(due) => *due = now,
            None => self.is_outdated = true,
        }
    }

    /// Records a call's result, and returns whether the cached answer changed. A failure never replaces a successful
    /// response.
    fn record(&mut self, answer: HookResponse, now: Instant) -> bool {
        let is_given = matches!(answer, HookResponse::Given(_));
        let delay = if is_given {
            self.backoff.reset();
            with_jitter(REFRESH_INTERVAL)
        } else {
            self.backoff.next_delay()
        };
        let is_outdated = std::mem::take(&mut self.is_outdated);
        self.due = Some(if is_outdated { now } else { now + delay });

        let was_given = matches!(self.answer.as_deref(), Some(HookResponse::Given(_)));
        let is_news = (is_given || !was_given) && self.answer.as_deref() != Some(&answer);
        if is_news {
            self.answer = Some(Arc::new(answer));
        }
        is_news
    }
}

/// The client-side state of one server.
struct ServerState {
    server: ServerSettings,
    tls_secrets: Option<TlsSecrets>,
    connection: Result<GrpcClient, String>,
    /// The number of calls in flight.
    in_flight: usize,
    /// Whether the last call failed.
    is_failing: bool,
}

impl ServerState {
    const fn new(server: ServerSettings) -> Self {
        Self {
            server,
            tls_secrets: None,
            connection: Err(String::new()),
            in_flight: 0,
            is_failing: false,
        }
    }

    /// Whether another call may start.
    const fn has_free_slot(&self) -> bool {
        self.in_flight < MAX_CONCURRENT_CALLS
    }

    /// Recreates the connection if its TLS Secrets have changed.
    fn refresh_connection(&mut self, resources: &Resources) {
        let secrets = TlsSecrets::of(&self.server, resources);
        if self.tls_secrets.as_ref() != Some(&secrets) {
            self.connection = GrpcClient::new(&self.server, &secrets).map_err(|error| format!("{error:#}"));
            self.tls_secrets = Some(secrets);
        }
    }

    /// Records whether the server is failing, and logs when that changes.
    fn record_health(&mut self, answer: &HookResponse) {
        let server = &*self.server.name;
        match answer {
            HookResponse::Given(_) if self.is_failing => info!(server, "extension server recovered"),
            HookResponse::Failed { error } if !self.is_failing => {
                warn!(server, error, "extension server request failed")
            }
            HookResponse::Given(_) | HookResponse::Failed { .. } => {}
        }
        self.is_failing = matches!(answer, HookResponse::Failed { .. });
    }
}

/// A call that is due, and counted as in flight.
struct StartedCall {
    id: HookRequestId,
    request: Arc<HookRequest>,
    connection: Result<GrpcClient, String>,
}

/// A call that has ended.
struct FinishedCall {
    id: HookRequestId,
    request: Arc<HookRequest>,
    response: HookResponse,
}

impl StartedCall {
    async fn finish(self) -> FinishedCall {
        let Self {
            id,
            request,
            connection,
        } = self;
        let response = call_server(connection, Arc::clone(&request)).await;
        FinishedCall { id, request, response }
    }
}

/// Decides when to call which server, and when to publish the responses.
struct CallSchedule {
    servers: BTreeMap<Arc<str>, ServerState>,
    calls: BTreeMap<HookRequestId, HookCall>,
    /// When the first response arrived that isn't published yet.
    unpublished_since: Option<Instant>,
    /// Until when responses wait for failed calls that are being repeated.
    recovery_ends: Option<Instant>,
    /// The last result of [`annotations_hash`].
    annotations: u64,
}

impl CallSchedule {
    fn new(settings: Vec<ServerSettings>) -> Self {
        let servers = settings
            .into_iter()
            .map(|server| (Arc::clone(&server.name), ServerState::new(server)));
        Self {
            servers: servers.collect(),
            calls: BTreeMap::new(),
            unpublished_since: None,
            recovery_ends: None,
            annotations: 0,
        }
    }

    /// Takes the requests and the TLS Secrets from the `latest` translation, if there is one.
    fn follow(&mut self, latest: &mut LatestTranslation) {
        let Some(translated) = latest.borrow_and_update().clone() else {
            return;
        };
        for server in self.servers.values_mut() {
            server.refresh_connection(&translated.outcome.resources);
        }
        sync_requests(&translated.outcome.snapshots, &mut self.calls, Instant::now());
        self.follow_annotations(&translated.outcome.resources, Instant::now());
    }

    /// Repeats the translation hooks if annotations have changed. A server that reads other objects itself announces
    /// their changes with an annotation, which need not be part of any request.
    fn follow_annotations(&mut self, resources: &Resources, now: Instant) {
        let all_calls = self.calls.values_mut();
        let mut calls = all_calls
            .filter(|call| call.question.hook == XdsTranslatorHook::Translation)
            .peekable();
        if calls.peek().is_none() {
            return;
        }
        let annotations = annotations_hash(resources);
        if std::mem::replace(&mut self.annotations, annotations) != annotations {
            for call in calls {
                call.repeat(now);
            }
        }
    }

    /// Starts the calls that are due, as far as their servers have free slots.
    fn start_due_calls(&mut self, now: Instant) -> Vec<StartedCall> {
        let mut started = Vec::new();
        for (id, call) in &mut self.calls {
            if call.due.is_some_and(|due| due <= now)
                && let Some(server) = self.servers.get_mut(&call.question.server)
                && server.has_free_slot()
            {
                call.due = None;
                server.in_flight += 1;
                let request = Arc::clone(&call.question);
                started.push(StartedCall {
                    id: *id,
                    request,
                    connection: server.connection.clone(),
                });
            }
        }
        started
    }

    fn record(&mut self, FinishedCall { id, request, response }: FinishedCall, now: Instant) {
        if let Some(server) = self.servers.get_mut(&request.server) {
            server.in_flight = server.in_flight.saturating_sub(1);
            server.record_health(&response);
        }
        // The response is dropped if the request is no longer wanted.
        let Some(call) = self.calls.get_mut(&id) else { return };
        let had_failed = call.has_failed();
        if call.record(response, now) {
            self.unpublished_since.get_or_insert(now);
        }
        if had_failed && !call.has_failed() && self.recovery_ends.is_none() {
            self.begin_recovery(&request.server, now);
        }
    }

    /// Repeats the failed calls of `server`, which responds again. Otherwise its first response could publish a snapshot
    /// in which working routes are closed until their backoff ends.
    fn begin_recovery(&mut self, server: &str, now: Instant) {
        self.recovery_ends = Some(now + RECOVERY_DELAY);
        for call in self.calls.values_mut() {
            if call.has_failed() && *call.question.server == *server {
                call.repeat(now);
            }
        }
    }

    /// All responses, if some have changed and either the batch delay has passed or every request has one.
    fn take_batch(&mut self, now: Instant) -> Option<HookResponses> {
        let since = self.unpublished_since?;
        if self.recovery_ends.is_some_and(|end| now < end) && self.calls.values().any(HookCall::has_failed) {
            return None;
        }
        self.recovery_ends = None;
        let is_complete = self.calls.values().all(|call| call.answer.is_some());
        if !is_complete && now < since + BATCH_DELAY {
            return None;
        }
        self.unpublished_since = None;
        let responses = self
            .calls
            .iter()
            .filter_map(|(id, call)| Some((*id, call.answer.clone()?)));
        Some(responses.collect())
    }

    /// When the next call or batch is due. A call to a busy server instead starts when another call to it completes.
    fn next_deadline(&self) -> Option<Instant> {
        let has_free_slot = |server: &Arc<str>| self.servers.get(server).is_some_and(ServerState::has_free_slot);
        let startable = self.calls.values().filter(|call| has_free_slot(&call.question.server));
        let next_batch = self
            .recovery_ends
            .or_else(|| self.unpublished_since.map(|since| since + BATCH_DELAY));
        startable.filter_map(|call| call.due).chain(next_batch).min()
    }
}

/// A hash of the annotations of all Gateways, HTTPRoutes and GRPCRoutes.
fn annotations_hash(resources: &Resources) -> u64 {
    let gateways = resources.gateways().iter().map(|gateway| &gateway.metadata);
    let http_routes = resources.http_routes().iter().map(|route| &route.metadata);
    let grpc_routes = resources.grpc_routes().iter().map(|route| &route.metadata);
    let mut hasher = DefaultHasher::new();
    for metadata in gateways.chain(http_routes).chain(grpc_routes) {
        if !metadata.annotations.is_empty() {
            (&metadata.namespace, &metadata.name, &metadata.annotations).hash(&mut hasher);
        }
    }
    hasher.finish()
}

/// Calls the extension servers until `stop`.
pub async fn run(
    servers: Vec<ServerSettings>,
    mut latest: LatestTranslation,
    answers: watch::Sender<Arc<HookResponses>>,
    stop: CancellationToken,
) {
    if servers.is_empty() {
        return stop.cancelled().await;
    }
    let mut schedule = CallSchedule::new(servers);
    schedule.follow(&mut latest);
    let mut in_flight = FuturesUnordered::new();
    loop {
        let now = Instant::now();
        for call in schedule.start_due_calls(now) {
            in_flight.push(call.finish());
        }
        if let Some(responses) = schedule.take_batch(now) {
            answers.send_replace(Arc::new(responses));
        }
        tokio::select! {
            () = stop.cancelled() => return,
            () = changed(&mut latest) => schedule.follow(&mut latest),
            () = sleep_until(schedule.next_deadline()) => {}
            Some(finished) = in_flight.next() => schedule.record(finished, Instant::now()),
        }
    }
}

/// Calls a server. A response that can't be served counts as a failure: the call is retried soon, and the previous
/// response is kept.
async fn call_server(connection: Result<GrpcClient, String>, question: Arc<HookRequest>) -> HookResponse {
    let answer = match connection {
        Ok(connection) => connection.call_hook(&question).await,
        Err(error) => return HookResponse::Failed { error },
    };
    let judged = tokio::task::spawn_blocking(move || match hook_response_error(question.hook, &answer) {
        Some(error) => HookResponse::Failed { error },
        None => answer,
    });
    judged.await.unwrap_or_else(|broken| HookResponse::Failed {
        error: broken.to_string(),
    })
}

/// Adds the requests of `snapshots` to `known`, and drops those that are no longer needed.
fn sync_requests(
    snapshots: &BTreeMap<Arc<str>, gateway_pipeline::Snapshot>,
    known: &mut BTreeMap<HookRequestId, HookCall>,
    now: Instant,
) {
    let mut wanted = BTreeSet::new();
    for (id, question) in snapshots.values().flat_map(|snapshot| snapshot.questions.iter()) {
        wanted.insert(*id);
        known
            .entry(*id)
            .or_insert_with(|| HookCall::new(Arc::clone(question), now));
    }
    known.retain(|id, _| wanted.contains(id));
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;

    use super::*;

    #[test]
    fn recovered_server_gets_its_failed_calls_again_before_a_response_is_published() {
        let now = Instant::now();
        let requests = [XdsTranslatorHook::Translation, XdsTranslatorHook::Cluster].map(|hook| {
            Arc::new(HookRequest {
                server: "a".into(),
                hook,
                about: "a resource".into(),
                request: Bytes::new(),
            })
        });
        let success = |request: &Arc<HookRequest>| FinishedCall {
            id: request.id(),
            request: Arc::clone(request),
            response: HookResponse::Given(Bytes::new()),
        };
        for does_cluster_recover in [true, false] {
            let mut schedule = CallSchedule::new(Vec::new());
            for request in &requests {
                let mut call = HookCall::new(Arc::clone(request), now);
                call.record(
                    HookResponse::Failed {
                        error: "down".to_owned(),
                    },
                    now,
                );
                schedule.calls.insert(request.id(), call);
            }
            let [translation, cluster] = &requests;
            schedule.record(success(translation), now);
            assert_eq!(schedule.calls[&cluster.id()].due, Some(now));
            assert!(schedule.take_batch(now).is_none());
            assert_eq!(schedule.next_deadline(), Some(now + RECOVERY_DELAY));

            if does_cluster_recover {
                schedule.record(success(cluster), now);
            }
            let then = if does_cluster_recover {
                now
            } else {
                now + RECOVERY_DELAY
            };
            assert!(schedule.take_batch(then).is_some());
        }
    }

    #[test]
    fn cached_hook_response_survives_a_failed_call() {
        let now = Instant::now();
        let question = HookRequest {
            server: "a".into(),
            hook: XdsTranslatorHook::Route,
            about: "a route".into(),
            request: Bytes::new(),
        };
        let mut known = HookCall::new(Arc::new(question), now);
        let failed = || HookResponse::Failed {
            error: "connection refused".to_owned(),
        };
        let given = |text: &'static str| HookResponse::Given(Bytes::from_static(text.as_bytes()));
        assert!(known.record(failed(), now) && !known.record(failed(), now));
        assert!(known.record(given("x"), now) && !known.record(failed(), now) && !known.record(given("x"), now));
        assert_eq!(known.answer.as_deref(), Some(&given("x")));
        assert!(known.record(given("y"), now), "a newer server says something else");
    }
}
