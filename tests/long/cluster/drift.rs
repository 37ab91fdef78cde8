//! Drift in the objects that the agent manages, and name conflicts with objects that it doesn't.

use std::sync::Arc;

use anyhow::{Context as _, ensure};
use gateway_tests::load::Load;
use gateway_tests::wait;
use serde_json::Value;

use crate::cluster::{CONTROL_PLANE, Cluster, WAIT_TIMEOUT, condition, echo, gateway, home_request, route};

/// A manual edit of a fleet's Deployment is reverted, and no request fails.
pub(crate) async fn edited_proxy_deployment_is_reconciled_without_failed_requests(
    cluster: Arc<Cluster>,
) -> anyhow::Result<()> {
    let namespace = "drift";
    let address = cluster.deploy_serving_route(namespace).await?;
    let before = cluster.owned_by_gateway("deployment", namespace, "edge").await?;
    let name = before
        .pointer("/metadata/name")
        .and_then(Value::as_str)
        .context("no name")?;
    let load = Load::start_at(2, address, &home_request(namespace));
    let patch = r#"{"metadata":{"labels":{"app.kubernetes.io/managed-by":"somebody"}},
        "spec":{"template":{"spec":{"containers":[{"name":"envoy","image":"nobody.example.com/nothing:v0"}]}}}}"#;
    cluster
        .kubectl
        .run(&[
            "patch",
            "deployment",
            name,
            "-n",
            CONTROL_PLANE,
            "--type=strategic",
            "-p",
            patch,
        ])
        .await?;
    wait::within(WAIT_TIMEOUT, "the Deployment as it was", async || {
        let now = cluster.owned_by_gateway("deployment", namespace, "edge").await?;
        for at in ["/spec/template", "/metadata/labels"] {
            ensure!(now.pointer(at) == before.pointer(at), "{at} is {:?}", now.pointer(at));
        }
        Ok(())
    })
    .await?;
    cluster
        .kubectl
        .run(&[
            "delete",
            "deployment",
            name,
            "-n",
            CONTROL_PLANE,
            "--wait=false",
            "--cascade=orphan",
        ])
        .await?;
    wait::within(WAIT_TIMEOUT, "the Deployment again", async || {
        let now = cluster.owned_by_gateway("deployment", namespace, "edge").await?;
        ensure!(
            now.pointer("/metadata/uid") != before.pointer("/metadata/uid"),
            "still the old one"
        );
        Ok(())
    })
    .await?;
    let tally = load.stop().await;
    ensure!(
        tally.failed.is_empty(),
        "{} of {} failed: {:?}",
        tally.failed.len(),
        tally.total(),
        tally.failed.first()
    );
    println!("  {} requests, none failed", tally.total());
    cluster.delete_namespace(namespace).await
}

/// A Service that isn't ours has the name ours would have: it is left alone, and the Gateway says so.
pub(crate) async fn foreign_service_with_conflicting_name_is_untouched_and_reported(
    cluster: Arc<Cluster>,
) -> anyhow::Result<()> {
    let namespace = "foreign";
    cluster.deploy_serving_route(namespace).await?;
    let ours = cluster.owned_by_gateway("service", namespace, "edge").await?;
    let name = ours
        .pointer("/metadata/name")
        .and_then(Value::as_str)
        .context("no name")?;
    cluster
        .kubectl
        .run(&["delete", "gateway", "edge", "-n", namespace])
        .await?;
    wait::within(WAIT_TIMEOUT, "our Service to be gone", async || {
        let printed = cluster
            .kubectl
            .output(&["get", "service", name, "-n", CONTROL_PLANE])
            .await?;
        ensure!(printed.code != 0, "it is still there");
        Ok(())
    })
    .await?;
    let foreign = format!(
        "apiVersion: v1
kind: Service
metadata: {{name: {name}, namespace: {CONTROL_PLANE}, labels: {{owner: somebody}}}}
spec: {{selector: {{app: theirs}}, ports: [{{port: 80}}]}}"
    );
    cluster.kubectl.apply(&[&foreign]).await?;
    cluster
        .kubectl
        .apply(&[
            &echo(namespace),
            &gateway(namespace, "edge"),
            &route(namespace, "home", "a"),
        ])
        .await?;
    wait::within(WAIT_TIMEOUT, "a Gateway that says what is in its way", async || {
        let gateway = cluster.kubectl.get(&["gateway", "edge", "-n", namespace]).await?;
        ensure!(
            condition(&gateway, "Accepted") == "True",
            "not accepted: {}",
            gateway["status"]
        );
        ensure!(
            condition(&gateway, "Programmed") == "False",
            "programmed is {}",
            condition(&gateway, "Programmed")
        );
        let events = cluster.kubectl.list(&["events", "-n", namespace]).await?;
        let reported = [gateway["status"].to_string(), Value::from(events).to_string()].concat();
        ensure!(reported.contains(name), "nothing names {name}: {reported}");
        Ok(())
    })
    .await?;
    let now = cluster.kubectl.get(&["service", name, "-n", CONTROL_PLANE]).await?;
    ensure!(
        now.pointer("/spec/selector/app") == Some(&"theirs".into()),
        "the Service was changed: {now}"
    );
    ensure!(
        now.pointer("/metadata/labels/owner") == Some(&"somebody".into()),
        "its labels were changed: {now}"
    );
    // Out of the way, the Gateway gets its own.
    cluster
        .kubectl
        .run(&["delete", "service", name, "-n", CONTROL_PLANE])
        .await?;
    cluster.address(namespace, "edge").await?;
    cluster.delete_namespace(namespace).await
}
