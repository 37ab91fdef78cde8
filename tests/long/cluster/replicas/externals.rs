//! New agent replicas serve OIDC and Wasm Routes while the issuer and the module's source are down.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, ensure};
use axum::{Router, routing};
use gateway_tests::client::get;
use gateway_tests::wait;
use tokio::net::TcpListener;

use crate::cluster::{CONTROL_PLANE, Cluster, WAIT_TIMEOUT, route, wait_for_version};

const NAMESPACE: &str = "sources";

/// Each Route, and the status that it responds with. The module of `broken` never existed.
const ROUTES: [(&str, u16); 3] = [("login", 302), ("guarded", 200), ("broken", 500)];

/// A module that lets every request pass.
const MODULE: &str = r#"(module
  (memory (export "memory") 1)
  (func (export "malloc") (param i32) (result i32) (i32.const 1024))
  (func (export "proxy_abi_version_0_2_1")))"#;

/// The only replica is replaced twice, so the last one gets a copy of a copy. A new proxy gets the module from it.
pub(crate) async fn rollout_keeps_oidc_and_wasm_routes_whose_source_is_down(
    cluster: Arc<Cluster>,
) -> anyhow::Result<()> {
    let kubectl = &cluster.kubectl;
    cluster.scale_agents(1).await?;
    let address = cluster.deploy_serving_route(NAMESPACE).await?;
    let listener = TcpListener::bind((cluster.own_address().await?, 0)).await?;
    let url = format!("http://{}", listener.local_addr()?);
    let source = tokio::spawn(axum::serve(listener, source(&url)?).into_future());
    kubectl.apply(&[&objects(&url)]).await?;
    wait::within(WAIT_TIMEOUT, "the Routes", async || {
        expect_statuses(address, &ROUTES).await
    })
    .await?;
    source.abort();

    let rollouts = async {
        for version in ["b", "c"] {
            kubectl
                .run(&["rollout", "restart", "deployment/envoy-gateway", "-n", CONTROL_PLANE])
                .await?;
            wait_for_new_agent(&cluster, address, version).await?;
        }
        Ok(())
    };
    under_traffic(address, &ROUTES, rollouts).await?;

    let proxy = cluster.owned_by_gateway("pods", NAMESPACE, "edge").await?;
    let name = proxy["metadata"]["name"].as_str().context("a pod has a name")?;
    kubectl
        .run(&["delete", "pod", name, "-n", CONTROL_PLANE, "--grace-period=1"])
        .await?;
    wait::within(WAIT_TIMEOUT, "a new proxy", async || {
        expect_statuses(address, &ROUTES).await
    })
    .await?;

    // The OIDC endpoints outlast all replicas.
    let outage = async {
        cluster.scale_agents(0).await?;
        wait_for_new_agent(&cluster, address, "d").await
    };
    under_traffic(address, &ROUTES[..1], outage).await?;
    cluster.delete_namespace(NAMESPACE).await
}

/// Waits until one agent runs, and the proxy has a change from it.
async fn wait_for_new_agent(cluster: &Cluster, address: SocketAddr, version: &str) -> anyhow::Result<()> {
    cluster.scale_agents(1).await?;
    cluster.kubectl.apply(&[&route(NAMESPACE, "home", version)]).await?;
    wait_for_version(address, NAMESPACE, version, WAIT_TIMEOUT).await
}

/// Runs `change`, and fails if one of the `routes` responds with another status during it or after it.
async fn under_traffic(
    address: SocketAddr,
    routes: &[(&str, u16)],
    change: impl Future<Output = anyhow::Result<()>>,
) -> anyhow::Result<()> {
    let mut change = std::pin::pin!(change);
    loop {
        let ended = tokio::time::timeout(Duration::from_millis(20), &mut change).await;
        expect_statuses(address, routes).await?;
        if let Ok(result) = ended {
            return result;
        }
    }
}

async fn expect_statuses(address: SocketAddr, routes: &[(&str, u16)]) -> anyhow::Result<()> {
    for (name, status) in routes {
        let response = get(&format!("{name}.example.com/")).send_to(address).await?;
        ensure!(response.status == *status, "{name} responded with {}", response.status);
    }
    Ok(())
}

/// The issuer and the module's server.
fn source(url: &str) -> anyhow::Result<Router> {
    let endpoints = format!(r#"{{"authorization_endpoint": "{url}/auth", "token_endpoint": "{url}/token"}}"#);
    Ok(Router::new()
        .route("/.well-known/openid-configuration", routing::get(endpoints))
        .route("/guarded.wasm", routing::get(wat::parse_str(MODULE)?)))
}

/// The Routes and their policies.
fn objects(url: &str) -> String {
    let oidc = format!("oidc: {{clientID: shop, clientSecret: {{name: client}}, provider: {{issuer: '{url}'}}}}");
    let wasm = |name: &str| format!("wasm: [{{code: {{type: HTTP, http: {{url: '{url}/{name}.wasm'}}}}}}]");
    let mut documents = vec![format!(
        "apiVersion: v1
kind: Secret
metadata: {{name: client, namespace: {NAMESPACE}}}
stringData: {{client-secret: test}}"
    )];
    for (name, kind, spec) in [
        ("login", "SecurityPolicy", oidc),
        ("guarded", "EnvoyExtensionPolicy", wasm("guarded")),
        ("broken", "EnvoyExtensionPolicy", wasm("broken")),
    ] {
        documents.push(format!(
            "apiVersion: gateway.envoyproxy.io/v1alpha1
kind: {kind}
metadata: {{name: {name}, namespace: {NAMESPACE}}}
spec:
  targetRefs: [{{group: gateway.networking.k8s.io, kind: HTTPRoute, name: {name}}}]
  {spec}"
        ));
        documents.push(route(NAMESPACE, name, "a").replace(&format!("[{NAMESPACE}."), &format!("[{name}.")));
    }
    documents.join("\n---\n")
}
