//! An API server in this process that lists, watches and accepts statuses. Its own work doesn't depend on how many objects
//! it has, once they are listed.

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};

use axum::body::Body;
use hyper::{Method, Request, Response};
use serde_json::{Value, json};
use tokio::sync::mpsc;
use tokio_stream::wrappers::UnboundedReceiverStream;

#[derive(Default)]
struct Kind {
    /// As JSON, by name.
    objects: BTreeMap<String, String>,
    watches: Vec<mpsc::UnboundedSender<Result<String, Infallible>>>,
}

#[derive(Clone, Default)]
pub(crate) struct ApiServer {
    /// By plural.
    kinds: Arc<Mutex<BTreeMap<String, Kind>>>,
    versions: Arc<AtomicUsize>,
    pub(crate) statuses: Arc<AtomicUsize>,
}

impl ApiServer {
    pub(crate) fn client(&self) -> kube::Client {
        let server = self.clone();
        let respond = move |request: Request<_>| std::future::ready(Ok::<_, Infallible>(server.respond(&request)));
        kube::Client::new(tower::service_fn(respond), "default")
    }

    /// Sends the watch event `event` for `object`.
    pub(crate) fn change(&self, event: &str, mut object: Value) {
        object["metadata"]["resourceVersion"] = (self.versions.fetch_add(1, Ordering::Relaxed) + 1).to_string().into();
        let plural = (object["kind"].as_str().unwrap().to_lowercase() + "s")
            .replace("sss", "sses")
            .replace("cys", "cies");
        let name = object["metadata"]["name"].as_str().unwrap().to_owned();
        let mut kinds = self.kinds.lock().unwrap();
        let kind = kinds.entry(plural).or_default();
        kind.watches.retain(|watch| {
            watch
                .send(Ok(format!("{}\n", json!({"type": event, "object": object}))))
                .is_ok()
        });
        if event == "DELETED" {
            kind.objects.remove(&name);
        } else {
            kind.objects.insert(name, object.to_string());
        }
    }

    fn respond(&self, request: &Request<kube::client::Body>) -> Response<Body> {
        let ok = |body: String| Response::new(Body::from(body));
        let discovery = |plurals: &[&str]| {
            ok(json!({"resources": plurals.iter().map(|name| json!({"name": name})).collect::<Vec<_>>()}).to_string())
        };
        let mut kinds = self.kinds.lock().unwrap();
        match request.uri().path().split('/').skip(1).collect::<Vec<_>>()[..] {
            [.., "status"] if request.method() == Method::PUT => {
                self.statuses.fetch_add(1, Ordering::Relaxed);
                ok(json!({"metadata": {"resourceVersion": "0"}}).to_string())
            }
            ["version"] => ok(json!({"major": "1", "minor": "30"}).to_string()),
            ["apis", "gateway.networking.k8s.io", "v1"] => discovery(&["gatewayclasses", "gateways", "httproutes"]),
            ["apis", "gateway.envoyproxy.io", _] => discovery(&["backendtrafficpolicies"]),
            ["apis", _, _] => discovery(&[]),
            [.., "namespaces", _, plural, name] | [.., plural @ "gatewayclasses", name] => {
                match kinds[plural].objects.get(name) {
                    Some(object) => ok(object.clone()),
                    None => not_found(name),
                }
            }
            [.., plural] => {
                let kind = kinds.entry(plural.to_owned()).or_default();
                if request.uri().query().is_some_and(|query| query.contains("watch=true")) {
                    let (watch, events) = mpsc::unbounded_channel();
                    kind.watches.push(watch);
                    return Response::new(Body::from_stream(UnboundedReceiverStream::new(events)));
                }
                let items = kind.objects.values().map(String::as_str).collect::<Vec<_>>().join(",");
                ok(format!(r#"{{"metadata":{{"resourceVersion":"1"}},"items":[{items}]}}"#))
            }
            [] => panic!("a request without a path"),
        }
    }
}

fn not_found(name: &str) -> Response<Body> {
    let status = json!({"code": 404, "reason": "NotFound", "details": {"name": name}});
    let body = Body::from(status.to_string());
    Response::builder().status(404).body(body).unwrap()
}
