//! `http10.useDefaultHost` on a listener without a hostname.

use gateway_shared::xds::table::ResourceType::Listener;
use gateway_tests::agent::Agent;
use gateway_tests::manifests::{GATEWAY, http_route, service};
use gateway_tests::xds_client::ReceivedResources;

const POLICY: &str = "
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: ClientTrafficPolicy
metadata: {name: old, namespace: infra}
spec:
  targetRefs: [{group: gateway.networking.k8s.io, kind: Gateway, name: edge}]
  http1: {http10: {useDefaultHost: true}}
";

#[tokio::test]
async fn http10_default_host_is_set_only_while_routes_have_one_hostname() {
    let route = |name: &str, hostname: &str| {
        http_route(
            name,
            &format!("  hostnames: ['{hostname}']\n  rules: [{{backendRefs: [{{name: cart, port: 80}}]}}]"),
        )
    };
    let cart = service("shop", "cart", &[("10.0.0.1", 8080)]);
    let agent =
        Agent::start(&[GATEWAY, POLICY, &cart, &route("a", "a.example.com"), &route("any", "*.example.com")]).await;
    let mut client = agent.client("infra/edge");
    let has_host = |received: &ReceivedResources| {
        let listeners: String = received.of(Listener).map(|(_, value)| value.to_string()).collect();
        listeners.contains(r#""defaultHostForHttp10":"a.example.com""#)
    };
    let status = |accepted: &str| format!("ancestors: [{{conditions: [{{type: Accepted, status: '{accepted}'}}]}}]");
    client.until("a default host", has_host).await;
    agent.expect_status("ClientTrafficPolicy", "infra/old", &status("True")).await;
    agent.write("second.yaml", &[&route("b", "b.example.com")]);
    client.until("no default host", |received| !has_host(received)).await;
    agent.expect_status("ClientTrafficPolicy", "infra/old", &status("False")).await;
    agent.write("second.yaml", &[&route("b", "a.example.com")]);
    client.until("the default host again", has_host).await;
    agent.expect_status("ClientTrafficPolicy", "infra/old", &status("True")).await;
}
