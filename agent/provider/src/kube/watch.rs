//! One watch: forwards a kind's events from the API server to the store, retrying on every error.

use std::sync::Arc;

use futures::stream::BoxStream;
use gateway_agent_support::cluster::watching::{self, RetryBackoff, follow};
use gateway_agent_support::program::clock::Clock;
use kube::Client;
use kube::core::PartialObjectMeta;
use kube::runtime::watcher;
use tokio::sync::{Notify, mpsc};
use tokio_stream::StreamExt as _;
use tracing::{debug, warn};

use super::decode::{decode, key_of};
use super::health::{WatchFailure, WatchHealth};
use super::registry::{KindPresence, WatchedKind};
use super::source::WatchScope;
use super::store::StoreEvent;
use super::untyped::UntypedObject;

/// How many consecutive authorization errors (more than ten seconds' worth) mean that a namespace can't be read, rather
/// than that a starting API server hasn't loaded its RBAC roles yet.
pub(super) const FORBIDDEN_LIMIT: u32 = 10;

/// The warning for a namespace that can't be read.
const UNREADABLE: &str = "can't read this namespace, so its objects are ignored: remove it from provider.kubernetes.watch.namespaces if \
     it was deleted, or grant the agent's ServiceAccount RBAC permissions in it";

/// The store is gone because the agent is shutting down.
struct StoreClosed;

/// A watch of one kind, everywhere or in one namespace.
pub(super) struct Watch {
    /// The API server.
    pub(super) client: Client,
    /// What is watched.
    pub(super) watched: &'static WatchedKind,
    /// In which version.
    pub(super) version: &'static str,
    /// The watch's scope, and its identity in the store.
    pub(super) source: WatchScope,
    /// Whether to use streamed lists, until one fails.
    pub(super) streaming: bool,
    /// Where errors are reported.
    pub(super) health: WatchHealth,
    /// Triggers discovery.
    pub(super) discover: Arc<Notify>,
    /// After how many consecutive authorization errors the store stops waiting for a namespace.
    pub(super) forbidden_limit: u32,
    /// The clock of the retries.
    pub(super) clock: Clock,
    /// The store.
    pub(super) events: mpsc::Sender<StoreEvent>,
}

impl Watch {
    /// Watches until the store is gone.
    pub(super) async fn run(self) {
        let mut relist_backoff = RetryBackoff::default();
        let mut streaming = self.streaming;
        // The number of consecutive authorization errors.
        let mut refusals = 0_u32;
        let mut stream = self.stream(self.config(streaming));
        loop {
            let recovery = match stream.next().await {
                Some(Ok(event)) => {
                    // `Init` proves nothing: it is emitted before any request is made.
                    if !matches!(event, watcher::Event::Init) {
                        self.health.record_success(&self.source);
                        refusals = 0;
                    }
                    if self.forward(event).await.is_err() {
                        return;
                    }
                    continue;
                }
                Some(Err(error)) => {
                    let failure = WatchFailure::from_watch_error(&error, streaming);
                    if matches!(failure, WatchFailure::Forbidden(_)) {
                        refusals = refusals.saturating_add(1);
                        self.give_up_if_due(refusals).await;
                    } else {
                        refusals = 0;
                    }
                    self.report(failure)
                }
                // The stream retries forever, so this doesn't happen.
                None => Recovery::Relist,
            };

            match recovery {
                Recovery::Retry => continue,
                Recovery::Relist => self.clock.sleep(relist_backoff.wait(self.clock.now())).await,
                Recovery::RelistPaginated => streaming = false,
            }
            stream = self.stream(self.config(streaming));
        }
    }

    /// Tells the store to stop waiting for this list, if this many consecutive `refusals` show that it won't come.
    /// Objects listed earlier stay.
    async fn give_up_if_due(&self, refusals: u32) {
        // Otherwise one deleted namespace, whose RBAC permissions went with it, would block all others forever.
        let is_unreadable_namespace = refusals == self.forbidden_limit && self.source.namespace.is_some();
        if is_unreadable_namespace {
            warn!(
                kind = self.watched.kind,
                namespace = self.source.namespace.as_deref(),
                "{UNREADABLE}"
            );
        }

        let is_unreadable_foreign_kind = refusals == 1 && self.watched.presence == KindPresence::Foreign;
        if is_unreadable_namespace || is_unreadable_foreign_kind {
            // This fails only while the agent stops.
            drop(self.events.send(StoreEvent::GaveUp(self.source.clone())).await);
        }
    }

    fn stream(
        &self,
        config: watcher::Config,
    ) -> BoxStream<'static, Result<watcher::Event<UntypedObject>, watcher::Error>> {
        let Self {
            client,
            watched,
            version,
            source,
            clock,
            ..
        } = self;
        if watched.metadata_only {
            let objects = watched.api::<PartialObjectMeta<UntypedObject>>(client, version, source);
            return Box::pin(follow(objects, config, clock.clone()).map(|event| event.map(from_metadata)));
        }
        Box::pin(follow(
            watched.api::<UntypedObject>(client, version, source),
            config,
            clock.clone(),
        ))
    }

    fn config(&self, streaming: bool) -> watcher::Config {
        let mut config = watching::config();
        config.field_selector = self.watched.fields.map(str::to_owned);
        if streaming { config.streaming_lists() } else { config }
    }

    /// Sends an event to the store.
    async fn forward(&self, event: watcher::Event<UntypedObject>) -> Result<(), StoreClosed> {
        let source = self.source.clone();
        let event = match event {
            watcher::Event::Init => StoreEvent::Restarted(source),
            watcher::Event::InitDone => StoreEvent::ListedAll(source),
            watcher::Event::InitApply(raw) => match decode(self.watched, raw.value) {
                Some(decoded) => StoreEvent::Listed(source, decoded),
                None => return self.skip_nameless(),
            },
            watcher::Event::Apply(raw) => match decode(self.watched, raw.value) {
                Some(decoded) => StoreEvent::Changed(source, decoded),
                None => return self.skip_nameless(),
            },
            watcher::Event::Delete(raw) => match key_of(self.watched, &raw.value) {
                Some(key) => StoreEvent::Deleted(source, key),
                None => return self.skip_nameless(),
            },
        };
        self.events.send(event).await.map_err(|_| StoreClosed)
    }

    fn skip_nameless(&self) -> Result<(), StoreClosed> {
        warn!(
            kind = self.watched.kind,
            "ignoring an object without a name from the API server"
        );
        Ok(())
    }

    /// Reports an error, and returns what to do next.
    fn report(&self, failure: WatchFailure) -> Recovery {
        let next = match &failure {
            WatchFailure::NoStreaming => {
                debug!(
                    kind = self.watched.kind,
                    "the API server does not support streaming lists; using a paginated list"
                );
                Recovery::RelistPaginated
            }
            WatchFailure::NoSuchKind => {
                self.discover.notify_one();
                Recovery::Retry
            }
            WatchFailure::Expired => Recovery::Relist,
            WatchFailure::Unreachable(_)
            | WatchFailure::Forbidden(_)
            | WatchFailure::Failing(_)
            | WatchFailure::Refused(_) => Recovery::Retry,
        };
        self.health.record_failure(&self.source, failure);
        next
    }
}

fn from_metadata(event: watcher::Event<PartialObjectMeta<UntypedObject>>) -> watcher::Event<UntypedObject> {
    match event {
        watcher::Event::Init => watcher::Event::Init,
        watcher::Event::InitDone => watcher::Event::InitDone,
        watcher::Event::InitApply(object) => watcher::Event::InitApply(object.into()),
        watcher::Event::Apply(object) => watcher::Event::Apply(object.into()),
        watcher::Event::Delete(object) => watcher::Event::Delete(object.into()),
    }
}

/// What to do after an error.
enum Recovery {
    /// Try the same again.
    Retry,
    /// Wait a moment, then relist.
    Relist,
    /// Relist at once, with pagination.
    RelistPaginated,
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;
    use std::convert::Infallible;

    use gateway_agent_support::program::clock::ManualClock;
    use gateway_agent_support::program::test_waiting::completed;
    use hyper::{Request, Response, StatusCode};
    use kube::client::Body;

    use super::super::registry::WATCHED;
    use super::super::status_cache::StatusCache;
    use super::super::store::ObjectStore;
    use super::*;

    /// An API server with empty namespaces that returns 403 for the namespace `gone`.
    fn server() -> Client {
        let answer = |request: Request<Body>| async move {
            if request.uri().query().is_some_and(|query| query.contains("watch=")) {
                std::future::pending::<()>().await;
            }
            let refused = request.uri().path().contains("/namespaces/gone/");
            let body = if refused {
                r#"{"kind": "Status", "status": "Failure", "message": "no role", "reason": "Forbidden", "code": 403}"#
            } else {
                r#"{"apiVersion": "v1", "kind": "List", "metadata": {"resourceVersion": "1"}, "items": []}"#
            };
            let mut response = Response::new(Body::from(body.as_bytes().to_vec()));
            if refused {
                *response.status_mut() = StatusCode::FORBIDDEN;
            }
            Ok::<_, Infallible>(response)
        };
        Client::new(tower::service_fn(answer), "default")
    }

    #[tokio::test]
    async fn forbidden_namespace_does_not_block_the_initial_sync() {
        let (events, mut received) = mpsc::channel(256);
        let watched = WATCHED.iter().find(|watched| watched.kind == "Gateway").unwrap();
        let sources = ["here", "gone"].map(|name| WatchScope {
            kind: watched.kind,
            extension: None,
            namespace: Some(name.into()),
        });
        let mut store = ObjectStore::new(None, "gateway-system", StatusCache::default());
        store.apply(StoreEvent::Planned(BTreeSet::from(sources.clone()), Vec::new()));
        let time = ManualClock::default();
        for source in sources {
            let watch = Watch {
                client: server(),
                watched,
                version: "v1",
                source,
                streaming: false,
                health: WatchHealth::default(),
                discover: Arc::default(),
                forbidden_limit: 3,
                clock: time.clock(),
                events: events.clone(),
            };
            tokio::spawn(watch.run());
        }
        let syncing = async {
            while !store.is_complete() {
                store.apply(received.recv().await.unwrap());
            }
        };
        completed("the initial sync", time.skip_sleeps_during(syncing)).await;
        assert!(
            time.elapsed().as_millis() >= 300,
            "an API server that starts is given time"
        );
    }
}
