//! From Ingresses and their controller in the cluster to traffic: forward authentication, a rewrite with groups, a canary,
//! and an internal load balancer.

use std::sync::Arc;

use anyhow::ensure;
use axum::http::{HeaderMap, StatusCode};
use gateway_tests::client::get;
use gateway_tests::wait;
use tokio::net::TcpListener;

use crate::cluster::{CLASS, Cluster, WAIT_TIMEOUT, echo, wait_for_200};

const NAMESPACE: &str = "converted";

/// The class of the Ingresses, and the name of their Gateway. Only the controller's flags say that ingress-nginx serves it.
const INGRESS_CLASS: &str = "office";

/// The annotation of a Service that asks for an internal load balancer.
const INTERNAL: &str = "service.beta.kubernetes.io/aws-load-balancer-internal";

/// An ingress-nginx without pods. Nothing but its flags and labels leads to its ConfigMap and Service.
fn controller() -> String {
    format!(
        "apiVersion: apps/v1
kind: Deployment
metadata: {{name: front, namespace: {NAMESPACE}}}
spec:
  replicas: 0
  selector: {{matchLabels: {{app: front}}}}
  template:
    metadata: {{labels: {{app: front}}}}
    spec:
      containers:
      - name: controller
        image: registry.k8s.io/ingress-nginx/controller:v1.15.1
        args:
        - /nginx-ingress-controller
        - --ingress-class={INGRESS_CLASS}
        - --configmap=$(POD_NAMESPACE)/tuning
        env: [{{name: POD_NAMESPACE, valueFrom: {{fieldRef: {{fieldPath: metadata.namespace}}}}}}]
---
apiVersion: v1
kind: ConfigMap
metadata: {{name: tuning, namespace: {NAMESPACE}}}
data: {{no-auth-locations: /public}}
---
apiVersion: v1
kind: Service
metadata: {{name: front, namespace: {NAMESPACE}, annotations: {{{INTERNAL}: 'true'}}}}
spec: {{type: LoadBalancer, selector: {{app: front}}, ports: [{{name: http, port: 80}}]}}"
    )
}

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
  ingressClassName: {INGRESS_CLASS}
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
        Some(cookie) if cookie == "ann" => StatusCode::ACCEPTED,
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
    cluster
        .configure("extensionApis: {enableLua: true, enableExtensionBackends: true}")
        .await?;
    let result = convert_and_send_requests(&cluster).await;
    let restored = cluster.configure("").await;
    result.and(restored)
}

async fn convert_and_send_requests(cluster: &Cluster) -> anyhow::Result<()> {
    let kubectl = &cluster.kubectl;
    cluster.create_namespace(NAMESPACE).await?;
    deploy_ingresses(cluster).await?;
    let manifests = convert(cluster).await?;
    ensure!(
        kubectl
            .list(&["gateways,httproutes", "-n", NAMESPACE])
            .await?
            .is_empty(),
        "convert changed the cluster"
    );
    kubectl.apply(&[&manifests]).await?;

    let address = cluster.address(NAMESPACE, INGRESS_CLASS).await?;
    let service = cluster.owned_by_gateway("services", NAMESPACE, INGRESS_CLASS).await?;
    ensure!(
        service["metadata"]["annotations"][INTERNAL] == "true",
        "the Gateway's Service is public: {service}"
    );

    let request = get("shop.example.com/API/cart?id=1");
    for (request, backend) in [(request.clone(), "echo"), (request.header("x-beta", "always"), "beta")] {
        let response = wait_for_200(address, &request).await?;
        ensure!(
            response.backend() == backend && response.echoed("path") == "/v1/cart?id=1",
            "{response:?}"
        );
    }
    // The route returns 500 until the agent allows Lua. A changed ConfigMap reaches a pod after a minute or more.
    wait::within(WAIT_TIMEOUT * 2, "the redirect to the sign-in page", async || {
        let response = get("admin.example.com/users").send_to(address).await?;
        let sign_in = "https://login.example.com/?rd=http://admin.example.com%2Fusers";
        ensure!(
            response.status == 302 && response.header("location") == Some(sign_in),
            "{response:?}"
        );
        Ok(())
    })
    .await?;
    wait_for_200(address, &get("admin.example.com/users").header("cookie", "ann")).await?;
    // The controller's ConfigMap exempts this path.
    wait_for_200(address, &get("admin.example.com/public")).await?;

    kubectl.run(&["delete", "ingresses", "--all", "-n", NAMESPACE]).await?;
    cluster.delete_namespace(NAMESPACE).await
}

/// Creates the Ingresses, their controller and their backends.
async fn deploy_ingresses(cluster: &Cluster) -> anyhow::Result<()> {
    let auth_url = format!("auth-url: http://auth.{NAMESPACE}.svc.cluster.local/check");
    let forward_auth = [auth_url.as_str(), "auth-signin: https://login.example.com/"];
    let canary = ["canary: 'true'", "canary-by-header: X-Beta"];
    let api = "shop.example.com/api(/|$)(.*)";
    let documents = [
        controller(),
        echo(NAMESPACE),
        echo(NAMESPACE).replace(": echo", ": beta"),
        start_authorizer(cluster).await?,
        ingress("admin", "admin.example.com/", "echo", &forward_auth),
        ingress("public", "admin.example.com/public", "echo", &forward_auth),
        ingress("api", api, "echo", &["rewrite-target: /v1/$2"]),
        ingress("beta", api, "beta", &canary),
    ];
    cluster.kubectl.apply(&documents.each_ref().map(String::as_str)).await
}

/// Returns the manifests. Nothing may need a decision.
async fn convert(cluster: &Cluster) -> anyhow::Result<String> {
    let command = [
        "gateway",
        "convert",
        "--gateway-namespace",
        NAMESPACE,
        "--gateway-class",
        CLASS,
    ];
    cluster.kubectl.run(&command).await
}

/// Checks that the API server accepts the conversion of an Ingress with a certificate, whichever CRDs it has.
pub(crate) async fn check_output_fits_the_crds(cluster: &Cluster, namespace: &str) -> anyhow::Result<()> {
    let kubectl = &cluster.kubectl;
    // The API server publishes the schema of a new CRD some time after it serves the kind.
    for resource in ["gatewayclasses", "gateways", "httproutes", "referencegrants"] {
        wait::within(WAIT_TIMEOUT, resource, async || {
            // It renews kubectl's cache, which may have an API version of the previous CRDs.
            kubectl.run(&["api-resources"]).await?;
            kubectl.run(&["explain", resource]).await
        })
        .await?;
    }
    let tls = "\n  tls: [{hosts: [shop.example.com], secretName: tls}]";
    let shop = ingress("shop", "shop.example.com/", "echo", &["from-to-www-redirect: 'true'"]) + tls;
    kubectl.apply(&[&shop.replace(NAMESPACE, namespace)]).await?;
    let printed = kubectl
        .output(&["gateway", "convert", "--ingress-class", INGRESS_CLASS])
        .await?;
    kubectl.run(&["delete", "ingress", "shop", "-n", namespace]).await?;
    ensure!(
        printed.out.contains("HTTPS") && !printed.err.contains("CRDs"),
        "{}",
        printed.err
    );

    let applied = kubectl
        .output_with_stdin(&["apply", "--dry-run=server", "-f", "-"], &printed.out)
        .await?;
    ensure!(applied.code == 0, "{}", applied.err);
    Ok(())
}
