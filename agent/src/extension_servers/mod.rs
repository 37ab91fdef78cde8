//! Makes the extension server calls that the latest translation requests. The responses are input to the next
//! translation. Each is cached as long as its request is unchanged, even while the server is down.

pub(crate) mod connection;
pub mod settings;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::{Duration, Instant};

use futures::StreamExt as _;
use futures::stream::FuturesUnordered;
use gateway_shared::extension_server::{HookRequest, HookRequestId, HookResponse, HookResponses};
use gateway_shared::resources::Resources;
use gateway_shared::xds::hook_response_error;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;
use tracing::{info, warn};

use crate::program::waiting::{Backoff, changed, sleep_until, with_jitter};
use crate::translation::LatestTranslation;
use connection::{GrpcClient, TlsSecrets};
use settings::ServerSettings;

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

/// The state of one request.
#[derive(Debug)]
struct HookCall {
    question: Arc<HookRequest>,
    answer: Option<Arc<HookResponse>>,
    backoff: Backoff,
    /// When to call next; `None` while a call is in flight.
    due: Option<Instant>,
}

impl HookCall {
    const fn new(question: Arc<HookRequest>, now: Instant) -> Self {
        Self {
            question,
            answer: None,
            backoff: Backoff::new(INITIAL_BACKOFF, MAX_BACKOFF),
            due: Some(now),
        }
    }

    /// Records a call's result, and returns whether the cached answer changed. A failure never replaces a successful
    /// response.
    fn record(&mut self, answer: HookResponse, now: Instant) -> bool {
        let is_given = matches!(answer, HookResponse::Given(_));
        self.due = Some(
            now + if is_given {
                with_jitter(REFRESH_INTERVAL)
            } else {
                self.backoff.next_delay()
            },
        );
        if is_given {
            self.backoff.reset();
        }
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

    /// Recreates the connection if its TLS Secrets have changed.
    fn refresh_connection(&mut self, resources: &Resources) {
        let proofs = TlsSecrets::of(&self.server, resources);
        if self.tls_secrets.as_ref() != Some(&proofs) {
            self.connection = GrpcClient::new(&self.server, &proofs).map_err(|error| format!("{error:#}"));
            self.tls_secrets = Some(proofs);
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
    let mut servers: BTreeMap<Arc<str>, ServerState> = servers
        .into_iter()
        .map(|server| (Arc::clone(&server.name), ServerState::new(server)))
        .collect();
    let mut known: BTreeMap<HookRequestId, HookCall> = BTreeMap::new();
    let mut in_flight = FuturesUnordered::new();
    let mut changed_since: Option<Instant> = None;
    let mut is_new = true;
    loop {
        let now = Instant::now();
        if std::mem::take(&mut is_new) {
            let translated = latest.borrow_and_update().clone();
            if let Some(translated) = translated {
                servers
                    .values_mut()
                    .for_each(|server| server.refresh_connection(&translated.outcome.resources));
                sync_requests(&translated.outcome.snapshots, &mut known, now);
            }
        }
        for (id, known) in known
            .iter_mut()
            .filter(|(_, known)| known.due.is_some_and(|due| due <= now))
        {
            let Some(server) = servers
                .get_mut(&known.question.server)
                .filter(|it| it.in_flight < MAX_CONCURRENT_CALLS)
            else {
                continue;
            };
            known.due = None;
            server.in_flight += 1;
            let id = *id;
            let question = Arc::clone(&known.question);
            let connection = server.connection.clone();
            in_flight.push(async move { (id, Arc::clone(&question), call_server(connection, question).await) });
        }
        let is_complete = known.values().all(|known| known.answer.is_some());
        let publish_at = changed_since.map(|since| if is_complete { now } else { since + BATCH_DELAY });
        if publish_at.is_some_and(|at| at <= now) {
            let given = known
                .iter()
                .filter_map(|(id, known)| Some((*id, Arc::clone(known.answer.as_ref()?))));
            answers.send_replace(Arc::new(given.collect()));
            changed_since = None;
        }
        // A call to a busy server starts when another call to it completes.
        let is_free = |name: &Arc<str>| {
            servers
                .get(name)
                .is_some_and(|server| server.in_flight < MAX_CONCURRENT_CALLS)
        };
        let due = known
            .values()
            .filter(|known| is_free(&known.question.server))
            .filter_map(|known| known.due);
        let next = due.chain(publish_at.filter(|_| changed_since.is_some())).min();
        tokio::select! {
            () = stop.cancelled() => return,
            () = changed(&mut latest) => is_new = true,
            () = sleep_until(next) => {}
            Some((id, question, answer)) = in_flight.next() => {
                if let Some(server) = servers.get_mut(&question.server) {
                    server.in_flight = server.in_flight.saturating_sub(1);
                    server.record_health(&answer);
                }
                let now = Instant::now();
                if known.get_mut(&id).is_some_and(|known| known.record(answer, now)) {
                    changed_since.get_or_insert(now);
                }
            }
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
    snapshots: &BTreeMap<Arc<str>, gateway_shared::pipeline::Snapshot>,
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
    use gateway_shared::api::envoy_gateway::extension::XdsTranslatorHook;

    use super::*;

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
