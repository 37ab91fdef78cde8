//! The webhook that gives proxies their node's zone. When a fleet's pod is bound to a node, it annotates the Binding
//! with the zone. The API server copies the annotation to the pod, where it feeds the proxy's environment.
//!
//! It never denies a request: a proxy without a zone is better than no proxy.

use std::net::SocketAddr;
use std::path::PathBuf;

use anyhow::Context as _;
use axum::Router;
use axum::extract::State;
use axum::http::{StatusCode, header};
use axum::response::IntoResponse;
use axum::routing::post;
use bytes::Bytes;
use gateway_agent_support::metrics::Metrics;
use gateway_agent_support::program::sockets;
use gateway_agent_support::program::tasks::Tasks;
use gateway_agent_support::serving::http::{self, HttpListener};
use gateway_agent_support::tls::http::TlsListener;
use gateway_agent_support::tls::server_config::{ClientCertPolicy, load_and_watch};
use gateway_api::names::{FLEET_LABELS, OWNING_GATEWAY_CLASS, OWNING_GATEWAY_NAME};
use gateway_errors::error_text;
use k8s_openapi::api::core::v1::{Node, Pod};
use kube::Client;
use kube::api::Api;
use kube::core::DynamicObject;
use kube::core::admission::{AdmissionRequest, AdmissionResponse, AdmissionReview};
use prometheus_client::encoding::EncodeLabelSet;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use serde_json::{Value, json};
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

/// The port it listens on, as in the webhook configuration.
pub const PORT: u16 = 9443;
/// The path it serves.
const PATH: &str = "/inject-pod-topology";
/// The zone label of nodes, also used as the annotation on pods.
const ZONE: &str = "topology.kubernetes.io/zone";

/// The metric labels for the result of one Binding.
#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
struct ResultLabels {
    status: &'static str,
}

/// The webhook.
#[derive(Clone)]
pub struct TopologyWebhook {
    client: Client,
    events: Family<ResultLabels, Counter>,
}

impl TopologyWebhook {
    /// Serves until `stop`, with the certificate from a directory. A failure is only logged: fleets still start.
    pub fn start(client: Client, certificates: PathBuf, metrics: &Metrics, tasks: &Tasks, stop: &CancellationToken) {
        let events = Family::default();
        metrics.with_registry(|registry| {
            let help = "Pod binding requests handled by the topology webhook";
            registry.register("topology_injector_webhook_events", help, events.clone());
        });
        let webhook = Self { client, events };
        let tracker = tasks.clone();
        let stop = stop.clone();
        tasks.spawn(async move {
            if let Err(error) = webhook.serve(certificates, &tracker, stop).await {
                tracing::warn!("the topology webhook is not running, so proxies don't know their zone: {error:#}");
            }
        });
    }

    async fn serve(self, certificates: PathBuf, tasks: &Tasks, stop: CancellationToken) -> anyhow::Result<()> {
        let listener = sockets::listen(SocketAddr::new(sockets::ANY, PORT))
            .await
            .with_context(|| format!("can't listen on port {PORT}"))?;
        // The API server presents no client certificate, and neither requests nor responses hold secrets.
        let (_, client_policy) = watch::channel(ClientCertPolicy::NotRequested);
        let (tls_config, refresh) = load_and_watch(certificates, client_policy, stop.clone())?;
        tasks.spawn(refresh);

        let router = Router::new().route(PATH, post(inject)).with_state(self);
        let encrypted = TlsListener::new(listener, tls_config, &stop)?;
        http::serve(HttpListener::Tls(encrypted), router, stop.cancelled_owned()).await?;
        Ok(())
    }

    /// The zone of the Binding's target node, if the pod is a proxy; otherwise the reason to skip it.
    async fn zone(&self, request: &AdmissionRequest<DynamicObject>) -> Result<String, SkipReason> {
        let (Some(node), Some(namespace)) = (target_node(request), &request.namespace) else {
            return Err(SkipReason::NoAction);
        };
        let failed = |what: &str, error: &kube::Error| {
            tracing::warn!(
                pod = request.name,
                node,
                error = error_text(error),
                "can't set a proxy's zone: can't get {what}"
            );
            SkipReason::Failed
        };
        let pods = Api::<Pod>::namespaced(self.client.clone(), namespace);
        let pod = pods
            .get_metadata(&request.name)
            .await
            .map_err(|error| failed("its pod", &error))?;
        let label = |name: &str| pod.metadata.labels.as_ref()?.get(name).map(String::as_str);
        if !is_proxy(label) {
            return Err(SkipReason::NoAction);
        }
        let nodes = Api::<Node>::all(self.client.clone());
        let node = nodes
            .get_metadata(node)
            .await
            .map_err(|error| failed("its node", &error))?;
        node.metadata
            .labels
            .and_then(|mut labels| labels.remove(ZONE))
            .ok_or(SkipReason::NoAction)
    }
}

/// The name of the node that the request's Binding assigns.
fn target_node(request: &AdmissionRequest<DynamicObject>) -> Option<&str> {
    let binding = request.object.as_ref()?;
    let node = binding.data.pointer("/target/name")?.as_str()?;
    (!node.is_empty()).then_some(node)
}

/// Why nothing is injected.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum SkipReason {
    /// There is nothing to do.
    NoAction,
    /// Something could not be looked up.
    Failed,
}

async fn inject(State(webhook): State<TopologyWebhook>, body: Bytes) -> Result<impl IntoResponse, StatusCode> {
    let review: AdmissionReview<DynamicObject> =
        serde_json::from_slice(&body).map_err(|_| StatusCode::UNPROCESSABLE_ENTITY)?;
    let request: AdmissionRequest<DynamicObject> = review.try_into().map_err(|_| StatusCode::BAD_REQUEST)?;
    let mut response = AdmissionResponse::from(&request);
    let status = match webhook.zone(&request).await {
        Ok(zone) => {
            response = with_zone(response, &request, &zone)?;
            "success"
        }
        Err(SkipReason::NoAction) => "no_action",
        Err(SkipReason::Failed) => "failure",
    };
    webhook.events.get_or_create(&ResultLabels { status }).inc();
    let answer = serde_json::to_vec(&response.into_review()).map_err(|_| StatusCode::INTERNAL_SERVER_ERROR)?;
    Ok(([(header::CONTENT_TYPE, "application/json")], answer))
}

/// Adds the patch that annotates the request's Binding with `zone`.
fn with_zone(
    response: AdmissionResponse,
    request: &AdmissionRequest<DynamicObject>,
    zone: &str,
) -> Result<AdmissionResponse, StatusCode> {
    let binding = request.object.as_ref();
    let annotated = binding.is_some_and(|binding| binding.metadata.annotations.is_some());
    let patch = serde_json::from_value(patch(annotated, zone)).map_err(|_| StatusCode::INTERNAL_SERVER_ERROR)?;
    response
        .with_patch(patch)
        .map_err(|_| StatusCode::INTERNAL_SERVER_ERROR)
}

/// Whether a pod is a proxy of some fleet.
fn is_proxy<'a>(label: impl Fn(&str) -> Option<&'a str>) -> bool {
    let owned = |name| label(name).is_some_and(|value| !value.is_empty());
    FLEET_LABELS.iter().all(|(name, value)| label(name) == Some(*value))
        && (owned(OWNING_GATEWAY_NAME) || owned(OWNING_GATEWAY_CLASS))
}

/// The JSON patch for a Binding. The zone is quoted because it is later substituted into a document.
fn patch(annotated: bool, zone: &str) -> Value {
    let zone = Value::from(zone).to_string();
    if annotated {
        json!([{ "op": "add", "path": format!("/metadata/annotations/{}", ZONE.replace('/', "~1")), "value": zone }])
    } else {
        json!([{ "op": "add", "path": "/metadata/annotations", "value": { ZONE: zone } }])
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn zone_patch_keeps_existing_annotations() {
        assert_eq!(
            patch(true, "a"),
            json!([{"op": "add", "path": "/metadata/annotations/topology.kubernetes.io~1zone", "value": "\"a\""}])
        );
        assert_eq!(
            patch(false, "a"),
            json!([{"op": "add", "path": "/metadata/annotations", "value": {"topology.kubernetes.io/zone": "\"a\""}}])
        );
    }

    #[test]
    fn pod_is_a_proxy_only_with_fleet_and_owner_labels() {
        let pod = |owner: &'static str| {
            move |name: &str| match name {
                "app.kubernetes.io/component" => Some("proxy"),
                "app.kubernetes.io/managed-by" => Some("envoy-gateway"),
                "app.kubernetes.io/name" => Some("envoy"),
                name if name == owner => Some("x"),
                _ => None,
            }
        };
        assert!(is_proxy(pod("gateway.envoyproxy.io/owning-gateway-name")));
        assert!(is_proxy(pod("gateway.envoyproxy.io/owning-gatewayclass")));
        assert!(!is_proxy(pod("app")));
        assert!(!is_proxy(
            |name| pod("gateway.envoyproxy.io/owning-gateway-name")(name).filter(|value| *value != "envoy")
        ));
    }
}
