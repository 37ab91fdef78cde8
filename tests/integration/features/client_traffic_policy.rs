//! ClientTrafficPolicy: on one listener, on a whole Gateway, and the status of the overridden one.

use gateway_shared::xds::table::ResourceType::Listener;

use gateway_tests::agent::Agent;
use gateway_tests::manifests::GATEWAY;

fn policy(name: &str, section: &str, limit: u32) -> String {
    format!(
        "
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: ClientTrafficPolicy
metadata: {{name: {name}, namespace: infra}}
spec:
  targetRefs: [{{group: gateway.networking.k8s.io, kind: Gateway, name: edge{section}}}]
  connection: {{connectionLimit: {{value: {limit}}}}}
"
    )
}

#[tokio::test]
async fn listener_policy_overrides_gateway_policy_for_that_listener_only() {
    let listener = "  - {name: http, protocol: HTTP, port: 8080, allowedRoutes: {namespaces: {from: All}}}";
    let two = format!("{listener}\n  - {{name: other, protocol: HTTP, port: 8081}}");
    let (own, whole) = (policy("own", ", sectionName: http", 7), policy("whole", "", 9));
    let agent = Agent::start(&[&GATEWAY.replace(listener, &two), &own, &whole]).await;
    let mut client = agent.client("infra/edge");
    client
        .until("both limits", |received| {
            let has = |name: &str, limit: &str| {
                received.of(Listener).any(|(found, value)| found == name && value.to_string().contains(limit))
            };
            has("infra/edge/http", "\"maxConnections\":\"7\"") && has("infra/edge/other", "\"maxConnections\":\"9\"")
        })
        .await;
    agent
        .expect_status(
            "ClientTrafficPolicy",
            "infra/whole",
            "
ancestors:
- ancestorRef: {kind: Gateway, name: edge, namespace: infra}
  conditions: [{type: Accepted, status: 'True'}, {type: Overridden, status: 'True'}]",
        )
        .await;
}
