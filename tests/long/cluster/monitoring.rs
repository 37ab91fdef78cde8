//! A real Prometheus scrapes the agents, and has data for our dashboard and for Envoy Gateway's. Failing traffic
//! causes Events.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, ensure};
use gateway_tests::certificates::{TestCa, secret};
use gateway_tests::client::loopback;
use gateway_tests::prometheus::{NAMESPACE, Prometheus, dashboard_queries};
use gateway_tests::{ports, wait};
use tokio::process::Child;

use crate::cluster::{CLASS, CONTROL_PLANE, Cluster, WAIT_TIMEOUT, class, home_request};

/// The metrics that Envoy Gateway's control plane dashboard reads, with the labels that it selects or groups by.
const UPSTREAM_DASHBOARD: &[(&str, &[&str])] = &[
    ("watchable_depth", &["runner"]),
    ("watchable_subscribe_total", &["runner", "status"]),
    ("watchable_subscribe_duration_seconds_bucket", &["runner", "le"]),
    ("watchable_subscribe_duration_seconds_sum", &["runner"]),
    ("watchable_panics_recovered_total", &[]),
    ("status_update_total", &["kind", "status"]),
    ("status_update_duration_seconds_bucket", &["kind", "le"]),
    ("status_update_duration_seconds_sum", &["kind"]),
    ("status_update_duration_seconds_count", &["kind"]),
    ("xds_snapshot_create_total", &["status"]),
    ("xds_snapshot_update_total", &["nodeID", "status"]),
    ("xds_stream_duration_seconds_bucket", &["isDeltaStream=true"]),
    ("xds_stream_duration_seconds_sum", &["isDeltaStream=true"]),
    ("resource_apply_total", &["kind", "name", "status"]),
    ("resource_apply_duration_seconds_bucket", &["kind", "le"]),
    ("resource_apply_duration_seconds_sum", &["kind"]),
    ("resource_apply_duration_seconds_count", &["kind"]),
    ("resource_delete_total", &["kind", "name", "status"]),
    ("resource_delete_duration_seconds_bucket", &["kind", "le"]),
    ("resource_delete_duration_seconds_sum", &["kind"]),
    ("resource_delete_duration_seconds_count", &["kind"]),
    ("wasm_cache_entries", &[]),
    ("wasm_cache_lookup_total", &["hit"]),
    ("wasm_remote_fetch_total", &["status"]),
];

/// What holds for a healthy agent that has served a Gateway.
const VALUES: &[&str] = &[
    r#"workqueue_adds_total{name="status"} > 0"#,
    r#"rest_client_requests_total{code=~"2..", method="PATCH"} > 0"#,
    r#"rest_client_request_duration_seconds_sum{verb="GET"} > 0"#,
    "certwatcher_read_certificate_total > 0",
    r#"gateway_control_plane_certificate_expiry_timestamp_seconds{file="tls.crt"} > time()"#,
    r#"gateway_control_plane_certificate_expiry_timestamp_seconds{file="ca.crt"} > time()"#,
    "gateway_stale_statuses == 0",
];

/// Every query returns series once a Gateway was created and deleted.
pub(crate) async fn dashboards_have_data(cluster: Arc<Cluster>) -> anyhow::Result<()> {
    let namespace = "monitoring";
    let (addresses, _forwards) = forward_metrics(&cluster).await?;
    let prometheus = Prometheus::start(&addresses)?;
    cluster.create_namespace(namespace).await?;
    let certificate = secret(namespace, "edge", &TestCa::new().certificate("monitoring.example.com"));
    let gateway = format!(
        "apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: {{name: edge, namespace: {namespace}}}
spec:
  gatewayClassName: {CLASS}
  listeners: [{{name: https, protocol: HTTPS, port: 443, tls: {{certificateRefs: [{{name: edge}}]}}}}]"
    );
    cluster.kubectl.apply(&[&class(CLASS), &certificate, &gateway]).await?;
    cluster.address(namespace, "edge").await?;
    all_have_series(&prometheus, dashboard_queries()?).await?;
    all_have_series(&prometheus, VALUES.iter().map(|query| (*query).to_owned()).collect()).await?;

    // Deleted objects and closed streams have metrics of their own. The proxy need not drain.
    cluster
        .kubectl
        .run(&["delete", "gateway", "edge", "-n", namespace])
        .await?;
    let proxies = format!("--selector=gateway.envoyproxy.io/owning-gateway-namespace={namespace}");
    let delete = [
        "delete",
        "pods",
        "-n",
        CONTROL_PLANE,
        &proxies,
        "--now",
        "--wait=false",
        "--ignore-not-found",
    ];
    cluster.kubectl.run(&delete).await?;
    let upstream = UPSTREAM_DASHBOARD
        .iter()
        .map(|(metric, labels)| selector(metric, labels));
    all_have_series(&prometheus, upstream.collect()).await?;

    wait::within(WAIT_TIMEOUT, "no alert about the agents", async || {
        let alerts = prometheus.alerts().await?;
        let of_agents = |alert: &String| alert.starts_with("GatewayAgent") || alert.starts_with("GatewayControlPlane");
        ensure!(!alerts.iter().any(of_agents), "{alerts:?}");
        Ok(())
    })
    .await?;
    cluster.delete_namespace(namespace).await
}

/// The Service's `targetPort` becomes a closed port, and is corrected.
pub(crate) async fn route_gets_an_event_when_it_starts_and_stops_failing(cluster: Arc<Cluster>) -> anyhow::Result<()> {
    let namespace = "traffic-events";
    let address = cluster.deploy_serving_route(namespace).await?;
    let route = cluster.kubectl.get(&["httproute", "home", "-n", namespace]).await?;

    for (port, reason, event_type) in [
        (3999, "TrafficFailing", "Warning"),
        (3000, "TrafficRecovered", "Normal"),
    ] {
        let patch = format!(r#"[{{"op": "replace", "path": "/spec/ports/0/targetPort", "value": {port}}}]"#);
        let words = ["patch", "service", "echo", "-n", namespace, "--type=json", "-p", &patch];
        cluster.kubectl.run(&words).await?;

        let selector = format!("--field-selector=reason={reason}");
        wait::within(Duration::from_mins(5), reason, async || {
            home_request(namespace).send_to(address).await?;
            let events = cluster.kubectl.list(&["events", "-n", namespace, &selector]).await?;
            let [event] = events.as_slice() else {
                anyhow::bail!("{events:?}")
            };
            ensure!(
                event["type"] == event_type && event["involvedObject"]["uid"] == route["metadata"]["uid"],
                "{event}"
            );
            Ok(())
        })
        .await?;
    }
    cluster.delete_namespace(namespace).await
}

/// Forwards a local port to the metrics port of each agent, until the processes are dropped.
async fn forward_metrics(cluster: &Cluster) -> anyhow::Result<(Vec<SocketAddr>, Vec<Child>)> {
    cluster.agents_ready().await?;
    let mut addresses = Vec::new();
    let mut forwards = Vec::new();
    for (index, pod) in (0..).zip(cluster.agents().await?) {
        let port = ports::server(index);
        let words = [
            "port-forward",
            "-n",
            CONTROL_PLANE,
            "--address=127.0.0.1",
            &pod,
            &format!("{port}:19001"),
        ];
        forwards.push(cluster.kubectl.start(&words)?);
        addresses.push(loopback(port));
    }
    Ok((addresses, forwards))
}

/// Selects the series of `metric` that have all `labels`, each given as `name` or `name=value`.
fn selector(metric: &str, labels: &[&str]) -> String {
    let matcher = |label: &&str| match label.split_once('=') {
        Some((name, value)) => format!(r#", {name}="{value}""#),
        None => format!(r#", {label}!="""#),
    };
    format!(
        r#"{metric}{{namespace="{NAMESPACE}"{}}}"#,
        labels.iter().map(matcher).collect::<String>()
    )
}

async fn all_have_series(prometheus: &Prometheus, queries: Vec<String>) -> anyhow::Result<()> {
    wait::within(WAIT_TIMEOUT, "series for every query", async || {
        let mut empty = Vec::new();
        for query in &queries {
            if prometheus.query(query).await.context("query Prometheus")?.is_empty() {
                empty.push(query.as_str());
            }
        }
        ensure!(empty.is_empty(), "no series for:\n{}", empty.join("\n"));
        Ok(())
    })
    .await
}
