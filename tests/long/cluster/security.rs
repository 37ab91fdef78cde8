//! Authentication and tenant isolation in a cluster, while an open route of the same Gateway keeps serving.

use std::net::SocketAddr;
use std::sync::Arc;

use anyhow::{Context as _, ensure};
use gateway_tests::client::{TestRequest, TestResponse, get};
use gateway_tests::load::Load;
use gateway_tests::oidc::{cookies, provider};
use gateway_tests::wait;
use serde_json::json;

use crate::cluster::{CONTROL_PLANE, Cluster, WAIT_TIMEOUT, home_request, route, wait_for_200};
use crate::outage::none_failed;
use crate::take_over::{all_refused, api_key_route};

const NAMESPACE: &str = "tenant";

pub(crate) async fn authentication_and_tenant_isolation_are_enforced(cluster: Arc<Cluster>) -> anyhow::Result<()> {
    let address = cluster.deploy_serving_route(NAMESPACE).await?;
    let load = Load::start_at(1, address, &home_request(NAMESPACE));
    oidc_login_is_required(&cluster, address).await?;

    let guarded = get("guarded.tenant.example.com/");
    cluster.kubectl.apply(&[&api_key_route(NAMESPACE)]).await?;
    responds(address, &guarded, 401).await?;
    let intruder = Load::start_at(1, address, &guarded);
    wait_for_200(address, &guarded.clone().header("x-api-key", "sesame")).await?;
    for words in [
        &["explain", "httproute/login"][..],
        &["explain", "httproute/guarded"],
        &["status"],
    ] {
        reported(&cluster, words, 0, "").await?;
    }

    envoy_proxy_may_not_mount_control_plane_secret(&cluster).await?;
    a_field_of_a_newer_gateway_api_fails_closed(&cluster, address).await?;
    all_refused(intruder).await?;
    deleted_policy_causes_an_event_on_its_route(&cluster, address).await?;
    none_failed(load, "beside protected and refused objects").await?;
    cluster.delete_namespace(NAMESPACE).await
}

async fn oidc_login_is_required(cluster: &Cluster, address: SocketAddr) -> anyhow::Result<()> {
    let host = cluster.own_address().await?;
    let issuer = SocketAddr::new(host, provider(host).await.0);
    let policy = format!(
        "apiVersion: v1
kind: Secret
metadata: {{name: client, namespace: {NAMESPACE}}}
stringData: {{client-secret: known to both}}
---
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: SecurityPolicy
metadata: {{name: login, namespace: {NAMESPACE}}}
spec:
  targetRefs: [{{group: gateway.networking.k8s.io, kind: HTTPRoute, name: login}}]
  oidc: {{clientID: shop, clientSecret: {{name: client}}, provider: {{issuer: 'http://{issuer}'}}}}"
    );
    let login = route(NAMESPACE, "login", "login").replace("[tenant.", "[login.tenant.");
    cluster.kubectl.apply(&[&policy, &login]).await?;

    let page = get("login.tenant.example.com/");
    let redirect = responds(address, &page, 302).await?;
    let location = redirect.header("location").unwrap_or_default();
    let state = location
        .split(['?', '&'])
        .find_map(|part| part.strip_prefix("state="))
        .context("no state")?;
    let callback = get(&format!(
        "login.tenant.example.com/oauth2/callback?code=c&state={state}"
    ));
    let session = cookies(&responds(address, &callback.header("cookie", &cookies(&redirect)), 302).await?);
    ensure!(
        session.contains("=gcm."),
        "the tokens aren't encrypted with AES-GCM: {session}"
    );
    wait_for_200(address, &page.header("cookie", &session)).await.map(drop)
}

/// Only that route gets the Event, and the agent counts it.
async fn deleted_policy_causes_an_event_on_its_route(cluster: &Cluster, address: SocketAddr) -> anyhow::Result<()> {
    let kubectl = &cluster.kubectl;
    let before = routes_unprotected(cluster).await?;
    kubectl
        .run(&["delete", "securitypolicy", "keys", "-n", NAMESPACE])
        .await?;
    wait_for_200(address, &get("guarded.tenant.example.com/")).await?;
    let route = kubectl.get(&["httproute", "guarded", "-n", NAMESPACE]).await?;
    wait::within(WAIT_TIMEOUT, "an Event on the route", async || {
        let events = kubectl
            .list(&[
                "events",
                "-n",
                NAMESPACE,
                "--field-selector=reason=AuthenticationRemoved",
            ])
            .await?;
        let [event] = events.as_slice() else {
            anyhow::bail!("{events:?}")
        };
        ensure!(
            event["type"] == "Warning" && event["involvedObject"]["uid"] == route["metadata"]["uid"],
            "{event}"
        );
        ensure!(
            event["message"]
                .as_str()
                .is_some_and(|text| text.contains("spec.apiKeyAuth")),
            "{event}"
        );
        Ok(())
    })
    .await?;
    let after = routes_unprotected(cluster).await?;
    ensure!(after > before, "the metric went from {before} to {after}");
    Ok(())
}

/// The value of `gateway_route_authentication_removed_total` at one agent.
async fn routes_unprotected(cluster: &Cluster) -> anyhow::Result<u64> {
    let agent = cluster.agents().await?.into_iter().next().context("no agent")?;
    let path = format!("/api/v1/namespaces/{CONTROL_PLANE}/pods/{agent}:19001/proxy/metrics");
    let metrics = cluster.kubectl.run(&["get", "--raw", &path]).await?;
    let value = metrics
        .lines()
        .find_map(|line| line.strip_prefix("gateway_route_authentication_removed_total "));
    Ok(value.context("no such metric")?.parse()?)
}

/// The Gateway is refused with the field, and its proxies stay as they are.
async fn envoy_proxy_may_not_mount_control_plane_secret(cluster: &Cluster) -> anyhow::Result<()> {
    let before = cluster.owned_by_gateway("deployment", NAMESPACE, "edge").await?;
    let proxy = format!(
        "apiVersion: gateway.envoyproxy.io/v1alpha1
kind: EnvoyProxy
metadata: {{name: own, namespace: {NAMESPACE}}}
spec:
  provider:
    type: Kubernetes
    kubernetes: {{envoyDeployment: {{pod: {{volumes: [{{name: key, secret: {{secretName: envoy-gateway}}}}]}}}}}}"
    );
    cluster.kubectl.apply(&[&proxy]).await?;
    let parameters = json!({"parametersRef": {"group": "gateway.envoyproxy.io", "kind": "EnvoyProxy", "name": "own"}});
    patch_gateway(
        cluster,
        json!({"op": "add", "path": "/spec/infrastructure", "value": parameters}),
    )
    .await?;
    reported(
        cluster,
        &["explain", "gateway/edge"],
        1,
        "pod.volumes[0].secret.secretName",
    )
    .await?;
    let after = cluster.owned_by_gateway("deployment", NAMESPACE, "edge").await?;
    ensure!(
        after["spec"] == before["spec"],
        "the Deployment changed: {}",
        after["spec"]
    );
    patch_gateway(cluster, json!({"op": "remove", "path": "/spec/infrastructure"})).await
}

/// Uses `listeners[].filters` of Gateway API 1.7, which isn't implemented, on a second listener.
async fn a_field_of_a_newer_gateway_api_fails_closed(cluster: &Cluster, address: SocketAddr) -> anyhow::Result<()> {
    let kubectl = &cluster.kubectl;
    let admin = get("admin.tenant.example.com/");
    let listener = json!({"name": "admin", "hostname": "admin.tenant.example.com", "protocol": "HTTP", "port": 80});
    patch_gateway(
        cluster,
        json!({"op": "add", "path": "/spec/listeners/-", "value": listener}),
    )
    .await?;
    kubectl
        .apply(&[&route(NAMESPACE, "admin", "admin").replace("[tenant.", "[admin.tenant.")])
        .await?;
    wait_for_200(address, &admin).await?;
    let reference = json!({"group": "example.com", "kind": "Check", "name": "check"});
    let filters = json!({"requests": [{"type": "ExtensionRef", "extensionRef": reference}]});
    patch_gateway(
        cluster,
        json!({"op": "add", "path": "/spec/listeners/1/filters", "value": filters}),
    )
    .await?;
    responds(address, &admin, 500).await?;
    reported(cluster, &["explain", "httproute/admin"], 1, "spec.listeners[1].filters").await?;

    patch_gateway(cluster, json!({"op": "remove", "path": "/spec/listeners/1/filters"})).await?;
    wait_for_200(address, &admin).await.map(drop)
}

async fn patch_gateway(cluster: &Cluster, operation: serde_json::Value) -> anyhow::Result<()> {
    let patch = json!([operation]).to_string();
    cluster
        .kubectl
        .run(&["patch", "gateway", "edge", "-n", NAMESPACE, "--type=json", "-p", &patch])
        .await
        .map(drop)
}

/// Waits for a response with this status.
async fn responds(address: SocketAddr, request: &TestRequest, status: u16) -> anyhow::Result<TestResponse> {
    wait::within(WAIT_TIMEOUT, &format!("status {status}"), async || {
        let answer = request.send_to(address).await?;
        ensure!(answer.status == status, "{}: {}", answer.status, answer.body);
        Ok(answer)
    })
    .await
}

/// Waits until the plugin exits with `code` and prints `text`.
async fn reported(cluster: &Cluster, words: &[&str], code: i32, text: &str) -> anyhow::Result<()> {
    wait::within(WAIT_TIMEOUT, &words.join(" "), async || {
        let printed = cluster
            .kubectl
            .output(&[&["gateway"], words, &["-n", NAMESPACE, "-o", "json"]].concat())
            .await?;
        ensure!(
            printed.code == code && printed.out.contains(text),
            "exit code {}:\n{}{}",
            printed.code,
            printed.out,
            printed.err
        );
        Ok(())
    })
    .await
}
