//! Traffic through listeners of a ListenerSet: on a port of its own, and on the Gateway's.

use gateway_tests::certificates::{TestCa, secret};
use gateway_tests::client::get;
use gateway_tests::manifests::GATEWAY;
use gateway_tests::ports;
use gateway_tests::wait;

use crate::GatewayFixture;

#[tokio::test]
async fn listener_set_serves_on_its_own_port_and_on_a_port_of_the_gateway() {
    let gateway = GATEWAY.replace("port: 8080", "port: PORT").replace(
        "  gatewayClassName: eg\n",
        "  gatewayClassName: eg\n  allowedListeners: {namespaces: {from: All}}\n",
    );
    let fixture = GatewayFixture::with_gateway(&gateway, &[]).await;
    let own = ports::listener(0);
    let set = format!(
        "
apiVersion: gateway.networking.k8s.io/v1
kind: ListenerSet
metadata: {{name: more, namespace: shop}}
spec:
  parentRef: {{name: edge, namespace: infra}}
  listeners:
  - {{name: own, protocol: HTTP, port: {own}}}
  - {{name: beside, protocol: HTTP, port: {}, hostname: shop.example.com}}
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {{name: checkout, namespace: shop}}
spec:
  parentRefs: [{{kind: ListenerSet, name: more}}]
  rules: [{{backendRefs: [{{name: cart, port: 80}}]}}]",
        fixture.port
    );
    fixture.agent.write("set.yaml", &[&set]);
    assert_eq!(
        fixture.wait_for_success(&get("shop.example.com/")).await.backend(),
        "cart"
    );
    let response = get("any.example.org/")
        .send_until(own, |response| response.status < 400, || fixture.envoy.log())
        .await;
    assert_eq!(response.backend(), "cart");
    assert_eq!(fixture.nacks(), [] as [&str; 0]);
}

/// Two names on one port of HTTPS, one of the Gateway and one of a ListenerSet with a Secret of its own namespace: one listener of
/// Envoy with a filter chain each.
#[tokio::test]
async fn listener_set_shares_an_https_port_with_the_gateway() {
    let port = ports::HTTPS;
    let authority = TestCa::new();
    let https = |name: &str| {
        format!(
            "- {{name: {name}, protocol: HTTPS, port: {port}, hostname: {name}.example.com, tls: {{certificateRefs: [{{name: \
             {name}}}]}}, allowedRoutes: {{namespaces: {{from: All}}}}}}"
        )
    };
    let gateway = GATEWAY.replace("port: 8080", "port: PORT").replace(
        "  listeners:\n",
        &format!(
            "  allowedListeners: {{namespaces: {{from: All}}}}\n  listeners:\n  {}\n",
            https("www")
        ),
    );
    let objects = format!(
        "
apiVersion: gateway.networking.k8s.io/v1
kind: ListenerSet
metadata: {{name: more, namespace: shop}}
spec:
  parentRef: {{name: edge, namespace: infra}}
  listeners:
  {}
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {{name: of-set, namespace: shop}}
spec:
  parentRefs: [{{kind: ListenerSet, name: more}}]
  rules: [{{backendRefs: [{{name: cart, port: 80}}]}}]
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {{name: of-gateway, namespace: shop}}
spec:
  parentRefs: [{{name: edge, namespace: infra, sectionName: www}}]
  rules: [{{backendRefs: [{{name: stock, port: 80}}]}}]",
        https("shop")
    );
    let www = secret("infra", "www", &authority.certificate("www.example.com"));
    let shop = secret("shop", "shop", &authority.certificate("shop.example.com"));
    let fixture = GatewayFixture::with_gateway(&gateway, &[&objects, &www, &shop]).await;
    for (url, backend) in [("shop.example.com/", "cart"), ("www.example.com/", "stock")] {
        let response = wait::until(url, async || get(url).over_tls(port, authority.client_config()).await).await;
        assert_eq!((response.status, response.backend().as_str()), (200, backend), "{url}");
    }
    assert_eq!(fixture.nacks(), [] as [&str; 0]);
}
