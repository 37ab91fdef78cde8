//! Gateways of one class that share their proxies.

use gateway_tests::agent::Agent;
use gateway_tests::backend::EchoBackend;
use gateway_tests::client::get;
use gateway_tests::envoy::{self, Envoy};
use gateway_tests::manifests::service;
use gateway_tests::ports;

/// The Gateway `edge` of this namespace with a listener for these names, and a route to a backend.
fn gateway(namespace: &str, port: u16, hostname: &str, backend: &str) -> String {
    format!(
        "
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: {{name: edge, namespace: {namespace}}}
spec: {{gatewayClassName: merged, listeners: [{{name: http, protocol: HTTP, port: {port}, hostname: '{hostname}'}}]}}
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {{name: home, namespace: {namespace}}}
spec: {{parentRefs: [{{name: edge}}], rules: [{{backendRefs: [{{name: {backend}, port: 80}}]}}]}}
"
    )
}

#[tokio::test]
async fn merged_gateways_of_two_namespaces_are_served_by_one_envoy() {
    const CLASS: &str = "
apiVersion: gateway.networking.k8s.io/v1
kind: GatewayClass
metadata: {name: merged}
spec:
  controllerName: gateway.envoyproxy.io/gatewayclass-controller
  parametersRef: {group: gateway.envoyproxy.io, kind: EnvoyProxy, name: merged, namespace: infra}
---
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: EnvoyProxy
metadata: {name: merged, namespace: infra}
spec: {mergeGateways: true}
";
    let program = envoy::binary();
    let cart = EchoBackend::start("cart").await;
    let stock = EchoBackend::start("stock").await;
    let shared = ports::listener(0);
    let own = ports::listener(1);
    let other = gateway("other", own, "*.example.org", "stock")
        .replace("name: edge", "name: own")
        .replace("name: home", "name: own");
    let documents = [
        CLASS.to_owned(),
        service("shop", "cart", &[("127.0.0.1", cart.port)]),
        service("other", "stock", &[("127.0.0.1", stock.port)]),
        gateway("shop", shared, "*.shop.example.com", "cart"),
        gateway("other", shared, "*.example.com", "stock"),
        other,
    ];
    let agent = Agent::start(&documents.each_ref().map(String::as_str)).await;
    let envoy = Envoy::start(&program, "merged", agent.xds());
    for (url, port, backend) in [
        ("www.shop.example.com/", shared, "cart"),
        ("www.example.com/", shared, "stock"),
        ("www.example.org/", own, "stock"),
    ] {
        let response = get(url)
            .send_until(port, |response| response.status == 200, || envoy.log())
            .await;
        assert_eq!(response.backend(), backend, "{url}");
    }
    assert_eq!(get("example.net/").send(shared).await.unwrap().status, 404);
    for name in ["shop/edge", "other/edge", "other/own"] {
        agent
            .expect_status("Gateway", name, "conditions: [{type: Accepted, status: 'True'}]")
            .await;
    }
}
