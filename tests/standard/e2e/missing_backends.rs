//! The responses for a missing Service and for one without endpoints.

use gateway_tests::client::get;
use gateway_tests::manifests::service;

use crate::GatewayFixture;

#[tokio::test]
async fn missing_service_returns_500_and_service_without_endpoints_returns_503() {
    let rules = "
  rules:
  - matches: [{path: {value: /missing}}]
    backendRefs: [{name: nowhere, port: 80}]
  - backendRefs: [{name: idle, port: 80}]";
    let fixture = GatewayFixture::with_route(rules).await;
    fixture.agent.write("idle.yaml", &[&service("shop", "idle", &[])]);
    assert_eq!(
        fixture
            .wait_for_response(&get("x/missing"), |response| response.status == 500)
            .await
            .status,
        500
    );
    fixture
        .wait_for_response(&get("x/"), |response| response.status == 503)
        .await;
    fixture.agent.write(
        "idle.yaml",
        &[&service("shop", "idle", &[("127.0.0.1", fixture.cart.port)])],
    );
    assert_eq!(fixture.wait_for_success(&get("x/")).await.backend(), "cart");
    assert_eq!(
        get("x/missing")
            .send(fixture.port)
            .await
            .map(|response| response.status)
            .ok(),
        Some(500)
    );
}
