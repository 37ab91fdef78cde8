//! From Ingresses in the cluster to traffic: forward authentication, a rewrite with groups, and a canary.

use std::sync::Arc;

use anyhow::ensure;
use axum::http::{HeaderMap, StatusCode};
use gateway_tests::client::get;
use gateway_tests::wait;
use tokio::net::TcpListener;

use crate::cluster::{CLASS, Cluster, WAIT_TIMEOUT, echo, wait_for_200};

const NAMESPACE: &str = "converted";

fn ingress(name: &str, url: &str, service: &str, annotations: &[&str]) -> String {
    let (host, path) = url.split_at(url.find('/').unwrap_or_default());
    let annotations: String = annotations
        .iter()
        .map(|annotation| format!("\n    nginx.ingress.kubernetes.io/{annotation}"))
        .collect();
    format!(
        "apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: {name}
  namespace: {NAMESPACE}
  annotations:{annotations}
spec:
  ingressClassName: nginx
  rules:
  - host: {host}
    http:
      paths:
      - {{path: '{path}', pathType: ImplementationSpecific, backend: {{service: {{name: {service}, port: {{number: 80}}}}}}}}"
    )
}

/// Starts a server in this process that admits the cookie `ann`, and returns its Service.
async fn start_authorizer(cluster: &Cluster) -> anyhow::Result<String> {
    let check = async |request: HeaderMap| match request.get("cookie") {
        Some(cookie) if cookie == "ann" => StatusCode::OK,
        _ => StatusCode::UNAUTHORIZED,
    };
    let listener = TcpListener::bind((cluster.own_address().await?, 0)).await?;
    let address = listener.local_addr()?;
    tokio::spawn(axum::serve(listener, axum::Router::new().route("/check", axum::routing::any(check))).into_future());
    Ok(format!(
        "apiVersion: v1
kind: Service
metadata: {{name: auth, namespace: {NAMESPACE}}}
spec: {{ports: [{{name: http, port: 80}}]}}
---
apiVersion: discovery.k8s.io/v1
kind: EndpointSlice
metadata: {{name: auth, namespace: {NAMESPACE}, labels: {{kubernetes.io/service-name: auth}}}}
addressType: {}
ports: [{{name: http, port: {}}}]
endpoints: [{{addresses: ['{}']}}]",
        if address.is_ipv4() { "IPv4" } else { "IPv6" },
        address.port(),
        address.ip()
    ))
}

pub(crate) async fn converted_ingresses_authenticate_rewrite_and_split_traffic(
    cluster: Arc<Cluster>,
) -> anyhow::Result<()> {
    let kubectl = &cluster.kubectl;
    cluster.create_namespace(NAMESPACE).await?;
    let auth_url = format!("auth-url: http://auth.{NAMESPACE}.svc.cluster.local/check");
    let beta = echo(NAMESPACE).replace(": echo", ": beta");
    kubectl
        .apply(&[
            &echo(NAMESPACE),
            &beta,
            &start_authorizer(&cluster).await?,
            &ingress(
                "admin",
                "admin.example.com/",
                "echo",
                &[&auth_url, "auth-signin: https://login.example.com/"],
            ),
            &ingress(
                "api",
                "shop.example.com/api(/|$)(.*)",
                "echo",
                &["rewrite-target: /v1/$2"],
            ),
            &ingress(
                "beta",
                "shop.example.com/api(/|$)(.*)",
                "beta",
                &["canary: 'true'", "canary-by-header: X-Beta"],
            ),
        ])
        .await?;
    let manifests = kubectl
        .run(&[
            "gateway",
            "convert",
            "--gateway-namespace",
            NAMESPACE,
            "--gateway-class",
            CLASS,
        ])
        .await?;
    ensure!(
        kubectl
            .list(&["gateways,httproutes", "-n", NAMESPACE])
            .await?
            .is_empty(),
        "convert changed the cluster"
    );
    kubectl.apply(&[&manifests]).await?;
    let address = cluster.address(NAMESPACE, "nginx").await?;

    let request = get("shop.example.com/API/cart?id=1");
    for (request, backend) in [(request.clone(), "echo"), (request.header("x-beta", "always"), "beta")] {
        let response = wait_for_200(address, &request).await?;
        ensure!(
            response.backend() == backend && response.echoed("path") == "/v1/cart?id=1",
            "{response:?}"
        );
    }
    wait_for_200(address, &get("admin.example.com/users").header("cookie", "ann")).await?;
    wait::within(WAIT_TIMEOUT, "the redirect to the sign-in page", async || {
        let response = get("admin.example.com/users").send_to(address).await?;
        let sign_in = "https://login.example.com/?rd=http://admin.example.com/users";
        ensure!(
            response.status == 302 && response.header("location") == Some(sign_in),
            "{response:?}"
        );
        Ok(())
    })
    .await?;
    kubectl.run(&["delete", "ingresses", "--all", "-n", NAMESPACE]).await?;
    cluster.delete_namespace(NAMESPACE).await
}
