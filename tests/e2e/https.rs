//! HTTPS: SNI selects one of two certificates on a port.

use gateway_tests::certificates::{TestCa, secret};
use gateway_tests::client::get;
use gateway_tests::manifests::http_route;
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
