//! What `check` says about a control plane that isn't a running agent. Its objects are in a namespace of their own.

use std::sync::Arc;

use anyhow::{Context as _, ensure};
use gateway_api::kubernetes::metadata::Timestamp;
use gateway_findings::installation_check::{CheckResultState, InstallationCheck};
use gateway_install::MANAGER;
use gateway_tests::wait;
use serde_json::json;

use crate::cluster::{Cluster, WAIT_TIMEOUT};

const NAMESPACE: &str = "other-control-plane";

/// The objects of Envoy Gateway's chart that the plugin looks at.
const ENVOY_GATEWAY: &str = "apiVersion: apps/v1
kind: Deployment
metadata:
  name: envoy-gateway
  namespace: other-control-plane
  labels: {app.kubernetes.io/managed-by: Helm, app.kubernetes.io/version: v1.9.0, helm.sh/chart: gateway-helm-v1.9.0}
spec:
  paused: true
  selector: {matchLabels: {app: other}}
  template:
    metadata: {labels: {app: other}}
    spec: {containers: [{name: envoy-gateway, image: 'docker.io/envoyproxy/gateway:v1.9.0'}]}
---
apiVersion: v1
kind: Service
metadata: {name: envoy-gateway, namespace: other-control-plane}
spec: {ports: [{name: grpc, port: 18000}]}";

pub(crate) async fn check_recognizes_envoy_gateway_and_a_lease_without_its_holder(
    cluster: Arc<Cluster>,
) -> anyhow::Result<()> {
    cluster.create_namespace(NAMESPACE).await?;
    let tested = async {
        check_both(&cluster).await?;
        status_of_istio_decides(&cluster).await
    };
    let tested = tested.await;
    let delete_class = ["delete", "gatewayclass", "istio", "--ignore-not-found"];
    cluster.kubectl.run(&delete_class).await?;
    cluster
        .kubectl
        .run(&[
            "delete",
            "deployments,services,gateways,httproutes",
            "--all",
            "-n",
            NAMESPACE,
        ])
        .await?;
    cluster.delete_namespace(NAMESPACE).await?;
    tested
}

/// A Gateway of Istio, and a Route to a Service that doesn't exist.
const ISTIO: &str = "apiVersion: gateway.networking.k8s.io/v1
kind: GatewayClass
metadata: {name: istio}
spec: {controllerName: istio.io/gateway-controller}
---
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: {name: mesh, namespace: other-control-plane}
spec: {gatewayClassName: istio, listeners: [{name: web, port: 80, protocol: HTTP}]}
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: cart, namespace: other-control-plane}
spec:
  parentRefs: [{name: mesh}]
  hostnames: [istio.example.net]
  rules: [{backendRefs: [{name: cart, port: 80}]}]";

/// The plugin explains the status that Istio wrote, beside the agent and without one.
async fn status_of_istio_decides(cluster: &Cluster) -> anyhow::Result<()> {
    cluster.kubectl.apply(&[ISTIO]).await?;
    let condition = |about: &str, status: &str, reason: &str| {
        json!({
            "type": about, "status": status, "reason": reason, "message": "written by the test",
            "observedGeneration": 1, "lastTransitionTime": "2026-01-01T00:00:00Z",
        })
    };
    let status = json!({"status": {"parents": [{
        "parentRef": {"name": "mesh"},
        "controllerName": "istio.io/gateway-controller",
        "conditions": [condition("Accepted", "True", "Accepted"), condition("ResolvedRefs", "False", "BackendNotFound")],
    }]}});
    let patch = format!("patch httproute cart -n {NAMESPACE} --subresource=status --type=merge -p");
    let status = status.to_string();
    let words: Vec<&str> = patch.split(' ').chain([status.as_str()]).collect();
    cluster.kubectl.run(&words).await?;

    let without_agent = format!("status httproute/cart --control-plane-namespace {NAMESPACE}");
    for (command, code) in [
        ("status httproute/cart", 0),
        ("status httproute/cart --gateway-class istio", 1),
        ("explain httproute/cart --gateway-class istio", 1),
        ("trace http://istio.example.net/ --gateway other-control-plane/mesh", 3),
        (without_agent.as_str(), 0),
    ] {
        let command = format!("gateway {command} -n {NAMESPACE}");
        let words: Vec<&str> = command.split(' ').collect();
        wait::within(WAIT_TIMEOUT, "the agent to see the Route", async || {
            let printed = cluster.kubectl.output(&words).await?;
            ensure!(
                printed.code == code && printed.out.contains("EGX-2201"),
                "{command}: {printed:#?}"
            );
            Ok(())
        })
        .await?;
    }
    Ok(())
}

async fn check_both(cluster: &Cluster) -> anyhow::Result<()> {
    let check = async || {
        let words = ["gateway", "check", "--control-plane-namespace", NAMESPACE, "-o", "json"];
        let printed = cluster.kubectl.output(&words).await?;
        ensure!(printed.code == 1, "{printed:#?}");
        anyhow::Ok(serde_json::from_str::<InstallationCheck>(&printed.out)?.checks)
    };
    cluster.kubectl.apply(&[ENVOY_GATEWAY]).await?;
    let checks = check().await?;
    ensure!(
        checks.len() == 1 && checks[0].text.starts_with("Envoy Gateway v1.9.0 runs in"),
        "{checks:#?}"
    );

    let now = std::time::UNIX_EPOCH.elapsed()?.as_secs();
    let renewed = Timestamp::from_unix_seconds(now.try_into()?)
        .context("no time")?
        .to_string()
        .replace('Z', ".000000Z");
    let lease = format!(
        "apiVersion: coordination.k8s.io/v1
kind: Lease
metadata: {{name: 5b9825d2.gateway.envoyproxy.io, namespace: {NAMESPACE}}}
spec: {{holderIdentity: envoy-gateway-gone_1, leaseDurationSeconds: 3600, renewTime: '{renewed}'}}"
    );
    cluster
        .kubectl
        .apply(&[&ENVOY_GATEWAY.replace("by: Helm", &format!("by: {MANAGER}")), &lease])
        .await?;
    let checks = check().await?;
    let leader = checks.iter().find(|check| check.text.contains("envoy-gateway-gone"));
    ensure!(
        leader.is_some_and(|check| check.state == CheckResultState::Doubtful),
        "{checks:#?}"
    );
    Ok(())
}
