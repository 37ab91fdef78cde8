//! OIDC discovery: unreachable issuers, and issuers with a private CA.

use axum::Router;
use axum::routing::get;
use gateway_tests::agent::Agent;
use gateway_tests::certificates::{TestCa, config_map, tls_terminator};
use gateway_tests::manifests::{GATEWAY, http_route, service};
use gateway_tests::policies::OIDC_SECRETS;
use gateway_tests::ports;
use tokio::net::TcpListener;

/// The issuer's discovery document.
const ENDPOINTS: &str = r#"{"authorization_endpoint": "https://login.example.com/auth", "token_endpoint": "https://login.example.com/token"}"#;

/// The HTTPRoute `name`, with a SecurityPolicy for the OIDC `provider`.
pub(crate) fn route_with_oidc(name: &str, provider: &str) -> String {
    let route = http_route(name, "  rules: [{backendRefs: [{name: cart, port: 80}]}]");
    format!(
        "{route}---
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: SecurityPolicy
metadata: {{name: {name}, namespace: shop}}
spec:
  targetRefs: [{{group: gateway.networking.k8s.io, kind: HTTPRoute, name: {name}}}]
  oidc: {{clientID: shop, clientSecret: {{name: client}}, provider: {{{provider}}}}}
"
    )
}

/// Starts an issuer, and gives its port.
async fn start_issuer(address: &str) -> std::io::Result<u16> {
    let listener = TcpListener::bind(address).await?;
    let port = listener.local_addr()?.port();
    let app = Router::new().route(
        "/.well-known/openid-configuration",
        get(|| std::future::ready(ENDPOINTS)),
    );
    tokio::spawn(async move { axum::serve(listener, app).await });
    Ok(port)
}

fn status(accepted: &str) -> String {
    format!("ancestors: [{{conditions: [{{type: Accepted, status: '{accepted}'}}]}}]")
}

#[tokio::test]
async fn unreachable_oidc_issuer_fails_only_its_policy_and_is_retried() {
    let up = start_issuer("127.0.0.1:0").await.unwrap();
    let down = format!("127.0.0.1:{}", ports::server(0));
    let named = "authorizationEndpoint: 'https://[::1]/auth', tokenEndpoint: 'https://[::1]:8443/token'";
    let agent = Agent::start(&[
        GATEWAY,
        OIDC_SECRETS,
        &service("shop", "cart", &[("10.0.0.1", 8080)]),
        &route_with_oidc("up", &format!("issuer: 'http://127.0.0.1:{up}'")),
        &route_with_oidc("down", &format!("issuer: 'http://{down}'")),
        &route_with_oidc("named", &format!("issuer: 'https://[::1]:1', {named}")),
    ])
    .await;
    for (name, accepted) in [("shop/up", "True"), ("shop/down", "False"), ("shop/named", "True")] {
        agent.expect_status("SecurityPolicy", name, &status(accepted)).await;
    }
    start_issuer(&down).await.unwrap();
    agent
        .expect_status("SecurityPolicy", "shop/down", &status("True"))
        .await;
}

#[tokio::test]
async fn oidc_issuer_with_a_private_ca_needs_a_backend_tls_policy() {
    let issuer = start_issuer("127.0.0.1:0").await.unwrap();
    let ca = TestCa::new();
    let server = ca.certificate("127.0.0.1").server_config(None);
    let (address, accepting) = tls_terminator(issuer, server).await;
    let _accepting = tokio::spawn(accepting);
    let policy = route_with_oidc(
        "page",
        &format!("issuer: 'https://{address}', backendRefs: [{{name: login, port: 80}}]"),
    );
    let trusted = "apiVersion: gateway.networking.k8s.io/v1
kind: BackendTLSPolicy
metadata: {name: login, namespace: shop}
spec:
  targetRefs: [{group: '', kind: Service, name: login}]
  validation: {hostname: login.example.com, caCertificateRefs: [{group: '', kind: ConfigMap, name: ca}]}
";
    let documents = [
        GATEWAY,
        &service("shop", "cart", &[("10.0.0.1", 8080)]),
        &service("shop", "login", &[("127.0.0.1", address.port())]),
        OIDC_SECRETS,
        &config_map("shop", "ca", &ca),
        &policy,
    ];
    let agent = Agent::start(&documents).await;
    gateway_tests::wait::until("the issuer to be refused", async || {
        let reported = agent.status("SecurityPolicy", "shop/page").to_string();
        let why = "OIDC discovery failed: the server's certificate is signed by an untrusted CA";
        if reported.contains(why) { Ok(()) } else { Err(reported) }
    })
    .await;
    agent
        .expect_status("SecurityPolicy", "shop/page", &status("False"))
        .await;
    agent.write("trusted.yaml", &[trusted]);
    agent
        .expect_status("SecurityPolicy", "shop/page", &status("True"))
        .await;
}
