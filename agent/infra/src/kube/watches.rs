//! Watches fleet objects, and the Nodes and EndpointSlices their addresses come from.

use std::collections::BTreeSet;
use std::pin::pin;

use gateway_agent_support::cluster::watching;
use gateway_agent_support::program::clock::Clock;
use gateway_api::names::{FLEET_COMPONENT, FLEET_MANAGED_BY, PROXY_SECRET};
use gateway_infra::object::InfraKind;
use kube::Client;
use kube::api::Api;
use kube::core::{ApiResource, DynamicObject, GroupVersionKind};
use kube::runtime::watcher::{self, Event};
use serde_json::Value;
use tokio::sync::mpsc;
use tokio_stream::StreamExt as _;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use super::api_errors;
use super::kinds::{InfraObjectId, KINDS, kind_name, resource};
use super::live_objects::LiveObject;
use super::nodes::{NodeAddresses, ServiceNodes};

/// A watch event.
#[derive(Clone, Debug, PartialEq)]
pub(super) enum WatchEvent {
    /// Objects of fleets.
    Objects(WatchId, WatchChange<InfraObjectId, LiveObject>),
    /// The CA certificate that proxies trust (PEM).
    Ca(WatchChange<(), String>),
    /// Nodes, by name.
    Nodes(WatchChange<String, NodeAddresses>),
    /// EndpointSlices of fleets' Services.
    Endpoints(WatchId, WatchChange<(String, String), ServiceNodes>),
}

/// One watch: a kind, in one namespace or in all.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct WatchId {
    /// The kind; `None` for objects that are not part of a fleet.
    pub(super) kind: Option<InfraKind>,
    /// The namespace.
    pub(super) namespace: Option<String>,
}

impl WatchId {
    /// Whether it watches `namespace`.
    pub(super) fn covers(&self, namespace: &str) -> bool {
        self.namespace.as_ref().is_none_or(|watched| watched == namespace)
    }
}

/// What changed.
#[derive(Clone, Debug, PartialEq)]
pub(super) enum WatchChange<K, V> {
    /// A complete list.
    Listed(Vec<(K, V)>),
    /// An object was added or modified.
    Set(K, V),
    /// An object was deleted.
    Deleted(K),
    /// The watch is failing, with this message.
    Failed(String),
}

/// Starts the watches for fleets.
#[derive(Clone)]
pub(super) struct Watches {
    /// The API server.
    pub(super) client: Client,
    /// The namespaces to watch; empty means all.
    pub(super) namespaces: BTreeSet<String>,
    /// Whether a remote infrastructure provider creates the objects. Only its Services are watched then.
    pub(super) remote: bool,
    /// Where events are sent.
    pub(super) sender: mpsc::Sender<WatchEvent>,
    /// The clock of the retries.
    pub(super) clock: Clock,
    /// Tracks the watch tasks.
    pub(super) tasks: TaskTracker,
    /// Stops the watches.
    pub(super) stop: CancellationToken,
}

impl Watches {
    /// Starts watching fleet objects. Returns the watches it started.
    pub(super) fn fleets(&self) -> Vec<WatchId> {
        let mut sources = Vec::new();
        for kind in KINDS {
            if self.remote && kind != InfraKind::Service {
                continue;
            }
            for namespace in scopes(&self.namespaces) {
                let source = WatchId {
                    kind: Some(kind),
                    namespace,
                };
                sources.push(source.clone());
                self.follow(
                    &resource(kind),
                    source.namespace.clone().as_deref(),
                    self.label_selector(),
                    move |object| LiveObject::read(kind, object),
                    move |change| WatchEvent::Objects(source.clone(), change),
                    kind_name(kind),
                );
            }
        }
        sources
    }

    /// Watches the CA certificate, which proxies outside our namespace need a copy of.
    pub(super) fn ca_secret(&self, namespace: &str) {
        self.follow(
            &core("Secret"),
            Some(namespace),
            watching::config().fields(&format!("metadata.name={PROXY_SECRET}")),
            |secret| ca_certificate(&secret).map(|pem| ((), pem)),
            WatchEvent::Ca,
            "the Secret envoy",
        );
    }

    /// Watches Nodes and EndpointSlices, from which NodePort Services get their addresses.
    pub(super) fn nodes(&self) {
        self.follow(
            &core("Node"),
            None,
            watching::config(),
            NodeAddresses::read,
            WatchEvent::Nodes,
            "Nodes",
        );
        let slices = ApiResource::from_gvk(&GroupVersionKind::gvk("discovery.k8s.io", "v1", "EndpointSlice"));
        for namespace in scopes(&self.namespaces) {
            let source = WatchId { kind: None, namespace };
            // EndpointSlices carry the labels of their Service.
            self.follow(
                &slices,
                source.namespace.clone().as_deref(),
                self.label_selector(),
                ServiceNodes::read,
                move |change| WatchEvent::Endpoints(source.clone(), change),
                "EndpointSlices",
            );
        }
    }

    /// Selects the proxy objects with Envoy Gateway's labels, whichever controller created them. A remote provider only
    /// has to set the labels that name the owner, which differ between fleets.
    fn label_selector(&self) -> watcher::Config {
        if self.remote {
            return watching::config();
        }
        of_proxies()
    }

    /// Starts a watch. `read` reduces each object to a key and a value, and `what` names the objects in messages.
    fn follow<K: Send + 'static, V: Send + 'static>(
        &self,
        resource: &ApiResource,
        namespace: Option<&str>,
        config: watcher::Config,
        read: impl Fn(DynamicObject) -> Option<(K, V)> + Send + 'static,
        to_event: impl Fn(WatchChange<K, V>) -> WatchEvent + Send + 'static,
        what: &'static str,
    ) {
        let api: Api<DynamicObject> = match namespace {
            Some(namespace) => Api::namespaced_with(self.client.clone(), namespace, resource),
            None => Api::all_with(self.client.clone(), resource),
        };
        let sender = self.sender.clone();
        let stop = self.stop.clone();
        let clock = self.clock.clone();
        self.tasks.spawn(async move {
            let mut events = pin!(watching::follow(api, config, clock));
            let mut listed = Vec::new();
            loop {
                let event = tokio::select! {
                    () = stop.cancelled() => return,
                    event = events.next() => event,
                };
                let change = match event {
                    Some(Ok(event)) => to_change(event, &mut listed, &read),
                    Some(Err(error)) => Some(WatchChange::Failed(api_errors::watch_failed(what, &error))),
                    None => return,
                };
                let Some(change) = change else { continue };
                if sender.send(to_event(change)).await.is_err() {
                    return;
                }
            }
        });
    }
}

/// Selects the objects that have the labels of proxies.
pub(super) fn of_proxies() -> watcher::Config {
    let (managed_by, us) = FLEET_MANAGED_BY;
    let (component, proxy) = FLEET_COMPONENT;
    watching::config().labels(&format!("{managed_by}={us},{component}={proxy}"))
}

/// The namespace of each watch; `None` for all, which an empty set means.
pub(super) fn scopes(namespaces: &BTreeSet<String>) -> Vec<Option<String>> {
    if namespaces.is_empty() {
        vec![None]
    } else {
        namespaces.iter().cloned().map(Some).collect()
    }
}

/// The change that `event` reports, if any. The objects of a list are collected in `listed` until it is complete.
pub(super) fn to_change<K, V>(
    event: Event<DynamicObject>,
    listed: &mut Vec<(K, V)>,
    read: &impl Fn(DynamicObject) -> Option<(K, V)>,
) -> Option<WatchChange<K, V>> {
    match event {
        Event::Init => {
            listed.clear();
            None
        }
        Event::InitApply(object) => {
            listed.push(read(trimmed(object))?);
            None
        }
        Event::InitDone => Some(WatchChange::Listed(std::mem::take(listed))),
        Event::Apply(object) => {
            let (key, value) = read(trimmed(object))?;
            Some(WatchChange::Set(key, value))
        }
        Event::Delete(object) => {
            let (key, _) = read(trimmed(object))?;
            Some(WatchChange::Deleted(key))
        }
    }
}

/// The `ca.crt` of a Secret. One that isn't text is treated like a missing one.
fn ca_certificate(secret: &DynamicObject) -> Option<String> {
    let encoded = secret.data.pointer("/data/ca.crt")?.as_str()?;
    let bytes = base64::Engine::decode(&base64::engine::general_purpose::STANDARD, encoded).ok()?;
    String::from_utf8(bytes).ok()
}

fn core(kind: &str) -> ApiResource {
    ApiResource::from_gvk(&GroupVersionKind::gvk("", "v1", kind))
}

/// Drops `managedFields`, which is half of an object's size and unused here.
fn trimmed(mut object: DynamicObject) -> DynamicObject {
    object.metadata.managed_fields = None;
    if object.data.is_null() {
        object.data = Value::Object(serde_json::Map::new());
    }
    object
}

#[cfg(test)]
mod tests {
    use std::convert::Infallible;
    use std::sync::Arc;
    use std::sync::atomic::{AtomicUsize, Ordering};

    use gateway_agent_support::program::clock::ManualClock;
    use gateway_agent_support::program::test_waiting::completed;
    use hyper::{Request, Response, StatusCode};
    use kube::client::Body;

    use super::*;

    /// An API server that fails the first `lists` lists, then has no objects. Watch queries go to `queries`.
    fn unavailable_for(lists: usize, queries: mpsc::UnboundedSender<String>) -> Client {
        let left = Arc::new(AtomicUsize::new(lists));
        let answer = move |request: Request<Body>| {
            let left = Arc::clone(&left);
            let queries = queries.clone();
            async move {
                let query = request.uri().query().unwrap_or_default().to_owned();
                if query.contains("watch=") {
                    queries.send(query).unwrap();
                    std::future::pending::<()>().await;
                }
                let away = left
                    .try_update(Ordering::Relaxed, Ordering::Relaxed, |left| left.checked_sub(1))
                    .is_ok();
                let list =
                    r#"{"apiVersion": "v1", "kind": "SecretList", "metadata": {"resourceVersion": "1"}, "items": []}"#;
                let mut response = Response::new(Body::from(list.as_bytes().to_vec()));
                if away {
                    *response.status_mut() = StatusCode::SERVICE_UNAVAILABLE;
                }
                Ok::<_, Infallible>(response)
            }
        };
        Client::new(tower::service_fn(answer), "default")
    }

    #[tokio::test]
    async fn infra_watch_resumes_within_seconds_after_api_server_outage() {
        let time = ManualClock::default();
        let (record, mut queries) = mpsc::unbounded_channel();
        let (sender, mut received) = mpsc::channel(16);
        let watches = Watches {
            client: unavailable_for(4, record),
            namespaces: BTreeSet::new(),
            remote: false,
            sender,
            clock: time.clock(),
            tasks: TaskTracker::new(),
            stop: CancellationToken::new(),
        };
        watches.ca_secret("gateway-system");
        let listed = async {
            while let Some(seen) = received.recv().await {
                if matches!(seen, WatchEvent::Ca(WatchChange::Listed(_))) {
                    return;
                }
            }
        };
        completed("the list", time.skip_sleeps_during(listed)).await;
        // Four waits: 0.1, 0.2, 0.4 and 0.8 s, each up to half as long again.
        assert!(
            (1500..=2250).contains(&time.elapsed().as_millis()),
            "{:?}",
            time.elapsed()
        );
        let query = completed("the watch request", queries.recv()).await.unwrap();
        assert!(query.contains("timeoutSeconds=120"), "{query}");
    }
}
