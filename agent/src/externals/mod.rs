//! Fetches the external data that translation requests but may not fetch itself: OIDC discovery documents and Wasm
//! modules. The results are input to the next translation. The last good result is kept while its source is down.

mod allowed_addresses;
mod archive;
mod credentials;
pub mod discovery;
mod http;
pub mod images;
pub mod metrics;
pub mod modules;
mod proxy;
pub mod server;
pub mod start;
mod store;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::Arc;
use std::time::{Duration, Instant};

use futures::StreamExt as _;
use futures::stream::FuturesUnordered;
use gateway_shared::resources::externals::{Externals, FetchRequests, FetchResult};
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;
use tracing::{info, warn};

use self::metrics::ExternalsMetrics;
use crate::program::waiting::{Backoff, changed, sleep_until, with_jitter};

/// The initial backoff after a failed fetch.
const INITIAL_BACKOFF: Duration = Duration::from_secs(1);
/// The maximum backoff.
const MAX_BACKOFF: Duration = Duration::from_mins(5);
/// The longest `Retry-After` that is honored.
const LONGEST_RETRY_AFTER: Duration = Duration::from_hours(1);
/// How long until a good result is refreshed.
const REFRESH_INTERVAL: Duration = Duration::from_mins(30);
/// After this many consecutive transient failures, a result inherited from a replaced request is dropped.
const INHERITED_FAILURE_LIMIT: u32 = 3;

/// A request for external data.
pub trait FetchRequest: Ord + Send + Sync + 'static {
    /// The result of a successful fetch.
    type Found: PartialEq + Send + Sync;
    /// The name of its kind in logs and metrics. It is also the field for its results in a file.
    const KIND: &'static str;
    /// The maximum number of concurrent fetches.
    const MAX_CONCURRENT: usize;

    /// The URL to fetch.
    fn url(&self) -> &str;
    /// Whether this request replaces `before`, whose result is used until this one has its own.
    fn replaces(&self, before: &Self) -> bool;
    /// The requests of this kind in `wanted`.
    fn requests_in(wanted: &FetchRequests) -> &BTreeSet<Arc<Self>>;
    /// The results of this kind in `externals`.
    fn results_in(externals: &mut Externals) -> &mut BTreeMap<Arc<Self>, FetchResult<Self::Found>>;
}

/// Why a fetch failed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum FetchError {
    /// A transient failure: a retry may succeed.
    Transient(String),
    /// The server asks not to be asked again for this long (`Retry-After`).
    Throttled(String, Duration),
    /// A permanent failure: the server refuses, or its content is unusable. It lasts until something is changed.
    Permanent(String),
}

impl FetchError {
    /// The same failure with another message.
    fn reworded(self, reword: impl FnOnce(String) -> String) -> Self {
        match self {
            Self::Transient(words) => Self::Transient(reword(words)),
            Self::Throttled(words, wait) => Self::Throttled(reword(words), wait),
            Self::Permanent(words) => Self::Permanent(reword(words)),
        }
    }
}

impl fmt::Display for FetchError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (Self::Transient(words) | Self::Throttled(words, _) | Self::Permanent(words)) = self;
        f.write_str(words)
    }
}

/// The state of one request.
#[derive(Debug)]
struct FetchState<T> {
    answer: Option<FetchResult<T>>,
    /// Whether `answer` is inherited from the request that this one replaced.
    is_inherited: bool,
    failures: u32,
    backoff: Backoff,
    /// When to fetch next; `None` while a fetch is in flight.
    due: Option<Instant>,
}

impl<T> FetchState<T> {
    /// A new request, which inherits the result `before` from the one it replaces.
    const fn new(before: Option<FetchResult<T>>, now: Instant) -> Self {
        let is_inherited = before.is_some();
        Self {
            answer: before,
            is_inherited,
            failures: 0,
            backoff: Backoff::new(INITIAL_BACKOFF, MAX_BACKOFF),
            due: Some(now),
        }
    }

    /// Records the result of a fetch, and schedules the next one.
    fn record(&mut self, answer: Result<T, FetchError>, now: Instant) {
        match answer {
            Ok(found) => {
                self.backoff.reset();
                self.is_inherited = false;
                self.failures = 0;
                self.due = Some(now + with_jitter(REFRESH_INTERVAL));
                self.answer = Some(Ok(Arc::new(found)));
            }
            Err(failure) => self.record_failure(&failure, now),
        }
    }

    fn record_failure(&mut self, failure: &FetchError, now: Instant) {
        self.failures = self.failures.saturating_add(1);

        let mut delay = with_jitter(self.backoff.next_delay());
        if let FetchError::Throttled(_, retry_after) = *failure {
            delay = delay.max(retry_after.min(LONGEST_RETRY_AFTER));
        }
        self.due = Some(now + delay);

        // A request's own good result stays. An inherited one only bridges a few transient failures.
        let may_recover = !matches!(failure, FetchError::Permanent(_)) && self.failures < INHERITED_FAILURE_LIMIT;
        let keeps_result = self.is_good() && (!self.is_inherited || may_recover);
        if !keeps_result {
            self.is_inherited = false;
            self.answer = Some(Err(failure.to_string().into()));
        }
    }

    const fn is_good(&self) -> bool {
        matches!(self.answer, Some(Ok(_)))
    }
}

/// Fetches what translation requests, using `fetch`, until `stop`.
pub async fn run<Q: FetchRequest, F: Future<Output = Result<Q::Found, FetchError>> + Send>(
    mut wanted: watch::Receiver<Arc<FetchRequests>>,
    answers: watch::Sender<Arc<Externals>>,
    fetch: impl Fn(Arc<Q>) -> F + Send,
    metrics: ExternalsMetrics,
    stop: CancellationToken,
) {
    let mut known: BTreeMap<Arc<Q>, FetchState<Q::Found>> = BTreeMap::new();
    let mut in_flight = FuturesUnordered::new();
    loop {
        let now = Instant::now();
        sync_requests(&mut known, Q::requests_in(&wanted.borrow_and_update()), now);
        for (request, state) in &mut known {
            if in_flight.len() < Q::MAX_CONCURRENT && state.due.is_some_and(|due| due <= now) {
                state.due = None;
                let result = fetch(Arc::clone(request));
                let request = Arc::clone(request);
                in_flight.push(async move { (request, result.await) });
            }
        }

        publish(&known, &answers);
        metrics.failing(Q::KIND, known.values().filter(|state| state.failures > 0).count());

        // At the concurrency limit, the next fetch starts when another one completes.
        let next_due = if in_flight.len() < Q::MAX_CONCURRENT {
            known.values().filter_map(|state| state.due).min()
        } else {
            None
        };
        tokio::select! {
            () = stop.cancelled() => return,
            () = changed(&mut wanted) => {}
            () = sleep_until(next_due) => {}
            Some((request, result)) = in_flight.next() => {
                metrics.requests(Q::KIND, result.is_ok());
                // The result is dropped if the request is no longer wanted.
                if let Some(state) = known.get_mut(&request) {
                    record_and_log::<Q>(&request, result, state);
                }
            }
        }
    }
}

/// Syncs `known` with `wanted`: drops obsolete requests and adds new ones.
fn sync_requests<Q: FetchRequest>(
    known: &mut BTreeMap<Arc<Q>, FetchState<Q::Found>>,
    wanted: &BTreeSet<Arc<Q>>,
    now: Instant,
) {
    let mut added = Vec::new();
    for request in wanted {
        if !known.contains_key(request) {
            let inherited = inherited_result(&**request, known);
            added.push((Arc::clone(request), FetchState::new(inherited, now)));
        }
    }
    known.retain(|request, _| wanted.contains(request));
    known.extend(added);
}

/// The good result of a `known` request that `request` replaces.
fn inherited_result<Q: FetchRequest>(
    request: &Q,
    known: &BTreeMap<Arc<Q>, FetchState<Q::Found>>,
) -> Option<FetchResult<Q::Found>> {
    let (_, state) = known
        .iter()
        .find(|(earlier, state)| request.replaces(earlier) && state.is_good())?;
    state.answer.clone()
}

/// Records the result of a fetch. It logs every failure, but a success only if there was no good result before.
fn record_and_log<Q: FetchRequest>(
    request: &Q,
    result: Result<Q::Found, FetchError>,
    state: &mut FetchState<Q::Found>,
) {
    let error = result.as_ref().err().map(ToString::to_string);
    let was_good = state.is_good() && !state.is_inherited;
    state.record(result, Instant::now());

    let kind = Q::KIND;
    let url = request.url();
    let Some(error) = error else {
        if !was_good {
            info!(kind, url, "fetched an external dependency of a policy");
        }
        return;
    };

    let wait = state
        .due
        .map_or(0, |due| due.saturating_duration_since(Instant::now()).as_secs());
    let meanwhile = if state.is_good() {
        "still using the last successful response"
    } else {
        "policies that need it fail closed, unless they are set to fail open"
    };
    warn!(
        kind,
        url,
        error,
        again_in_seconds = wait,
        "can't fetch an external dependency of a policy: {meanwhile}"
    );
}

/// Publishes the current results, if they have changed.
fn publish<Q: FetchRequest>(known: &BTreeMap<Arc<Q>, FetchState<Q::Found>>, answers: &watch::Sender<Arc<Externals>>) {
    let mut newer = BTreeMap::new();
    for (request, state) in known {
        if let Some(result) = &state.answer {
            newer.insert(Arc::clone(request), result.clone());
        }
    }
    answers.send_if_modified(|current| {
        let mut next = Externals::clone(current);
        let results = Q::results_in(&mut next);
        let differs = *results != newer;
        if differs {
            *results = newer;
            *current = Arc::new(next);
        }
        differs
    });
}

#[cfg(test)]
mod tests {
    use gateway_shared::resources::fetch_requests::Issuer;

    use super::*;

    fn issuer(url: &str, authorities: &str) -> Arc<Issuer> {
        Arc::new(Issuer {
            url: url.into(),
            authorities: authorities.into(),
        })
    }

    fn transient_error() -> FetchError {
        FetchError::Transient("no route to host".to_owned())
    }

    #[test]
    fn last_good_fetch_result_survives_failures() {
        let now = Instant::now();
        let mut known = FetchState::new(None, now);
        known.record(Err(transient_error()), now);
        assert_eq!(known.answer, Some(Err("no route to host".into())));
        known.record(Ok(1), now);
        for failures in 1..5 {
            known.record(Err(FetchError::Permanent("gone".to_owned())), now);
            assert_eq!((&known.answer, known.failures), (&Some(Ok(Arc::new(1))), failures));
        }
        let wait = known.due.unwrap() - now;
        assert!((7_000..9_000).contains(&wait.as_millis()), "{wait:?} is about 8 s");
    }

    #[test]
    fn inherited_result_is_dropped_on_permanent_or_third_failure() {
        let now = Instant::now();
        let asked = |failures: &[FetchError]| {
            let mut known = BTreeMap::from([(issuer("a", "old"), FetchState::new(None, now))]);
            known
                .get_mut(&issuer("a", "old"))
                .unwrap()
                .record(Ok(Default::default()), now);
            sync_requests(&mut known, &[issuer("a", "new"), issuer("b", "")].into(), now);
            assert!(known[&issuer("b", "")].answer.is_none() && known.len() == 2);
            let mut known = known.remove(&issuer("a", "new")).unwrap();
            for failure in failures {
                known.record(Err(failure.clone()), now);
            }
            known.is_good()
        };
        assert!(asked(&[]));
        assert!(asked(&[transient_error(), transient_error()]));
        assert!(!asked(&[transient_error(), transient_error(), transient_error()]));
        assert!(!asked(&[FetchError::Permanent("403".to_owned())]));
    }

    #[test]
    fn retry_after_postpones_the_next_fetch() {
        let now = Instant::now();
        let wait = Duration::from_secs(90);
        let mut known = FetchState::<()>::new(None, now);
        known.record(Err(FetchError::Throttled("429".to_owned(), wait)), now);
        assert_eq!(known.due, Some(now + wait));
    }
}
