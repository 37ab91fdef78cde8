//! HTTPS: SNI selects one of two certificates on a port, and certificates are renewed under traffic.

use std::sync::Arc;
use std::time::Duration;

use gateway_tests::certificates::{TestCa, secret};
use gateway_tests::client::{Connection, get, loopback};
use gateway_tests::manifests::{GATEWAY, http_route};
use gateway_tests::ports;
use gateway_tests::wait;

use crate::GatewayFixture;

#[tokio::test]
async fn sni_selects_the_certificate_and_rotation_needs_no_restart() {
    let authority = TestCa::new();
    let port = ports::HTTPS;
    let gateway = format!(
        "
apiVersion: gateway.networking.k8s.io/v1
kind: GatewayClass
metadata: {{name: eg}}
spec: {{controllerName: gateway.envoyproxy.io/gatewayclass-controller}}
---
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: {{name: edge, namespace: infra}}
spec:
  gatewayClassName: eg
  listeners:
  - {{name: shop, protocol: HTTPS, port: {port}, hostname: shop.example.com, tls: {{certificateRefs: [{{name: shop}}]}}, allowedRoutes: {{namespaces: {{from: All}}}}}}
  - {{name: help, protocol: HTTPS, port: {port}, hostname: help.example.com, tls: {{certificateRefs: [{{name: help}}]}}, allowedRoutes: {{namespaces: {{from: All}}}}}}
"
    );
    let shop = http_route(
        "shop",
        "  hostnames: [shop.example.com]\n  rules: [{backendRefs: [{name: cart, port: 80}]}]",
    );
    let help = http_route(
        "help",
        "  hostnames: [help.example.com]\n  rules: [{backendRefs: [{name: stock, port: 80}]}]",
    );
    let fixture = GatewayFixture::with_gateway(&gateway, &[&shop, &help]).await;
    let secrets = |authority: &TestCa| {
        ["shop", "help"].map(|name| secret("infra", name, &authority.certificate(&format!("{name}.example.com"))))
    };
    let [first, second] = secrets(&authority);
    fixture.agent.write("secrets.yaml", &[&first, &second]);

    // The client verifies the certificate against the server name.
    for (url, backend) in [("shop.example.com/", "cart"), ("help.example.com/", "stock")] {
        let response = wait::until(url, async || get(url).over_tls(port, authority.client_config()).await).await;
        assert_eq!((response.status, response.backend().as_str()), (200, backend), "{url}");
    }
    assert!(
        get("other.example.com/")
            .over_tls(port, authority.client_config())
            .await
            .is_err()
    );

    // Certificates from another CA replace them without a restart.
    let next = TestCa::new();
    let [first, second] = secrets(&next);
    fixture.agent.write("secrets.yaml", &[&first, &second]);
    wait::until("the new certificate", async || {
        get("shop.example.com/").over_tls(port, next.client_config()).await
    })
    .await;
}

#[tokio::test]
async fn renewal_with_a_certificate_that_starts_in_the_future_fails_no_request() {
    // The issuer and the clients agree on the time. The agent's clock is behind.
    let skew = Duration::from_mins(2);
    let host = "shop.example.com";
    let port = ports::HTTPS;
    let https = format!("protocol: HTTPS, port: {port}, tls: {{certificateRefs: [{{name: shop}}]}}");
    let gateway = GATEWAY.replace("protocol: HTTP, port: 8080", &https);
    let route = http_route("shop", "  rules: [{backendRefs: [{name: cart, port: 80}]}]");
    let fixture = GatewayFixture::with_gateway(&gateway, &[&route]).await;

    // With a CA for each certificate, a handshake shows which one is served.
    let old_ca = TestCa::new();
    let new_ca = TestCa::new();
    let old_client = old_ca.client_ahead_by(skew);
    let new_client = new_ca.client_ahead_by(skew);
    let request = get("shop.example.com/");
    let first = secret("infra", "shop", &old_ca.certificate(host));
    fixture.agent.write("secret.yaml", &[&first]);
    wait::until("the first certificate", async || {
        let response = request.over_tls(port, Arc::clone(&old_client)).await?;
        anyhow::ensure!(response.status == 200, "{}", response.status);
        Ok(())
    })
    .await;
    let opened = Connection::open_tls([0, 0, 0, 0].into(), loopback(port), host, Arc::clone(&old_client));
    let mut keep_alive = opened.await.unwrap();

    let renewed = secret("infra", "shop", &new_ca.starting_in(host, skew));
    fixture.agent.write("secret.yaml", &[&renewed]);
    let mut served_by_new = 0;
    wait::until("20 requests with the renewed certificate", async || {
        assert_eq!(keep_alive.send(&request).await.unwrap().status, 200);
        let mut response = request.over_tls(port, Arc::clone(&old_client)).await;
        if response.is_err() {
            response = request.over_tls(port, Arc::clone(&new_client)).await;
            served_by_new += 1;
        }
        assert_eq!(response.unwrap().status, 200);
        anyhow::ensure!(served_by_new >= 20, "{served_by_new} so far");
        Ok(())
    })
    .await;
}
