//! OpenID Connect issuers behind TLS: they are asked where their endpoints are by whoever trusts their authority.

use axum::Router;
use axum::routing::get;
use gateway_tests::agent::Agent;
use gateway_tests::certificates::{Authority, config_map, in_front_of};
use gateway_tests::envoy::free_port;
use gateway_tests::manifests::{GATEWAY, http_route, service};
use tokio::net::TcpListener;

/// What the issuer says of itself.
const ENDPOINTS: &str = r#"{"authorization_endpoint": "https://login.example.com/auth", "token_endpoint": "https://login.example.com/token"}"#;

pub(crate) const SECRETS: &str = "apiVersion: v1
kind: Secret
metadata: {name: client, namespace: shop}
stringData: {client-secret: known to both}
---
apiVersion: v1
kind: Secret
metadata: {name: envoy-oidc-hmac, namespace: envoy-gateway-system}
stringData: {hmac-secret: a key of thirty-two octets, here}
";

/// The HTTPRoute `name`, for which one has to log in at `provider`.
pub(crate) fn login(name: &str, provider: &str) -> String {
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
async fn issuer(address: &str) -> std::io::Result<u16> {
    let listener = TcpListener::bind(address).await?;
    let port = listener.local_addr()?.port();
    let app = Router::new().route("/.well-known/openid-configuration", get(|| std::future::ready(ENDPOINTS)));
    tokio::spawn(async move { axum::serve(listener, app).await });
    Ok(port)
}

fn status(accepted: &str) -> String {
    format!("ancestors: [{{conditions: [{{type: Accepted, status: '{accepted}'}}]}}]")
}

#[tokio::test]
async fn an_issuer_that_is_down_harms_its_own_routes_alone_and_is_asked_again() {
    let (up, down) = (issuer("127.0.0.1:0").await.unwrap(), format!("127.0.0.1:{}", free_port()));
    let named = "authorizationEndpoint: 'https://[::1]/auth', tokenEndpoint: 'https://[::1]:8443/token'";
    let agent = Agent::start(&[
        GATEWAY,
        SECRETS,
        &service("shop", "cart", &[("10.0.0.1", 8080)]),
        &login("up", &format!("issuer: 'http://127.0.0.1:{up}'")),
        &login("down", &format!("issuer: 'http://{down}'")),
        &login("named", &format!("issuer: 'https://[::1]:1', {named}")),
    ])
    .await;
    for (name, accepted) in [("shop/up", "True"), ("shop/down", "False"), ("shop/named", "True")] {
        agent.expect_status("SecurityPolicy", name, &status(accepted)).await;
    }
    issuer(&down).await.unwrap();
    agent.expect_status("SecurityPolicy", "shop/down", &status("True")).await;
}

#[tokio::test]
async fn an_issuer_with_a_private_authority_is_trusted_where_that_is_named() {
    let issuer = issuer("127.0.0.1:0").await.unwrap();
    let authority = Authority::new();
    let server = authority.certificate("127.0.0.1").server_config(None);
    let (address, accepting) = in_front_of(issuer, server).await;
    let _accepting = tokio::spawn(accepting);
    let policy = login("page", &format!("issuer: 'https://{address}', backendRefs: [{{name: login, port: 80}}]"));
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
        SECRETS,
        &config_map("shop", "ca", &authority),
        &policy,
    ];
    let agent = Agent::start(&documents).await;
    gateway_tests::wait::until("the issuer to be refused", async || {
        let said = agent.status("SecurityPolicy", "shop/page").to_string();
        let why = "OIDC discovery failed: the server's certificate is signed by an untrusted CA";
        if said.contains(why) { Ok(()) } else { Err(said) }
    })
    .await;
    agent.expect_status("SecurityPolicy", "shop/page", &status("False")).await;
    agent.write("trusted.yaml", &[trusted]);
    agent.expect_status("SecurityPolicy", "shop/page", &status("True")).await;
}
