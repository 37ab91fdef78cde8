//! What is spoken with backends, and what becomes of requests they fail.

use gateway_tests::client::get;
use gateway_tests::manifests::{GATEWAY, http_route, service};
use gateway_xds::table::ResourceType;

use crate::GatewayFixture;

#[tokio::test]
async fn backend_gets_http2_if_its_service_has_app_protocol_h2c() {
    let fixture = GatewayFixture::with_route("  rules: [{backendRefs: [{name: cart, port: 80}]}]").await;
    assert_eq!(fixture.wait_for_success(&get("x/")).await.echoed("http2"), false);
    let h2c = service("shop", "fast", &[("127.0.0.1", fixture.stock.port)]).replace(
        "protocol: TCP}]\n---",
        "protocol: TCP, appProtocol: kubernetes.io/h2c}]\n---",
    );
    let route = http_route(
        "fast",
        "
  rules:
  - matches: [{path: {value: /fast}}]
    backendRefs: [{name: fast, port: 80}]",
    );
    fixture.agent.write("fast.yaml", &[&h2c, &route]);
    let response = fixture
        .wait_for_response(&get("x/fast"), |response| response.backend() == "stock")
        .await;
    assert_eq!(response.echoed("http2"), true);
}

#[tokio::test]
async fn rule_retries_only_the_listed_status_codes_up_to_its_attempts() {
    let rules = "
  rules:
  - retry: {codes: [503], attempts: 2, backoff: 1ms}
    backendRefs: [{name: cart, port: 80}]";
    let fixture = GatewayFixture::with_route(rules).await;
    fixture.wait_for_success(&get("x/")).await;
    let before = fixture.cart.request_count();
    let status = get("x/status/503")
        .send(fixture.port)
        .await
        .map(|response| response.status);
    assert_eq!(status.ok(), Some(503));
    assert_eq!(
        fixture.cart.request_count() - before,
        3,
        "the first attempt and two more"
    );
    let before = fixture.cart.request_count();
    let status = get("x/status/500")
        .send(fixture.port)
        .await
        .map(|response| response.status);
    assert_eq!(status.ok(), Some(500));
    assert_eq!(fixture.cart.request_count() - before, 1, "500 is not tried again");
}

#[tokio::test]
async fn request_that_exceeds_the_rule_timeout_gets_504() {
    let rules = "
  rules:
  - timeouts: {request: 200ms}
    backendRefs: [{name: cart, port: 80}]";
    let fixture = GatewayFixture::with_route(rules).await;
    fixture.wait_for_success(&get("x/")).await;
    let status = get("x/delay/15000")
        .send(fixture.port)
        .await
        .map(|response| response.status);
    assert_eq!(status.ok(), Some(504));
}

#[tokio::test]
async fn merge_backends_makes_routes_share_the_cluster_of_a_backend() {
    let merging = "
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: EnvoyProxy
metadata: {name: merging, namespace: infra}
spec: {mergeBackends: {}}
";
    let parameters = "  infrastructure: {parametersRef: {group: gateway.envoyproxy.io, kind: EnvoyProxy, name: merging}}\n  listeners:";
    let gateway = GATEWAY
        .replace("port: 8080", "port: PORT")
        .replace("  listeners:", parameters);
    let route = |name: &str, refs: &str| {
        http_route(
            name,
            &format!("  rules: [{{matches: [{{path: {{value: /{name}}}}}], backendRefs: [{refs}]}}]"),
        )
    };
    let one = route("one", "{name: cart, port: 80}");
    let both = route("both", "{name: cart, port: 80}, {name: stock, port: 80}");
    let fixture = GatewayFixture::with_gateway(&gateway, &[merging, &one, &both]).await;
    assert_eq!(fixture.wait_for_success(&get("x/one")).await.backend(), "cart");
    for backend in ["cart", "stock"] {
        fixture
            .wait_for_response(&get("x/both"), |response| response.backend() == backend)
            .await;
    }
    let sent = fixture.agent.proxy("infra/edge").await;
    let names = sent.names(ResourceType::Cluster);
    assert!(names.contains(&"service/shop/cart/80/http"), "{names:?}");
    assert!(!names.iter().any(|name| name.starts_with("httproute/")), "{names:?}");
    assert_eq!(fixture.nacks(), Vec::<String>::new());
}
