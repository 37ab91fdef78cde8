//! The links in the answers of today's agent, whose text the plugin doesn't read.

use gateway_api::names::HAS_LINKS_METADATA;
use gateway_proto::v1::GraphRequest;
use gateway_proto::v1::agent_client::AgentClient;
use gateway_tests::agent::{Agent, channel};
use gateway_tests::manifests::{GATEWAY, http_route};
use gateway_tests::plugin::plugin;
use serde_json::{Value, json};

#[tokio::test]
async fn agent_says_that_it_has_links_and_links_the_port_of_a_listener_and_the_finding_of_a_trace() {
    let route = http_route("cart", "  rules: [{backendRefs: [{name: missing, port: 80}]}]");
    let agent = Agent::start(&[GATEWAY, &route]).await;
    agent.expect_status("HTTPRoute", "shop/cart", "parents: [{}]").await;
    let api = agent.api();

    let mut client = AgentClient::new(channel(&api).await.unwrap());
    let response = client.graph(GraphRequest::default()).await.unwrap();
    assert!(response.metadata().contains_key(HAS_LINKS_METADATA));
    let graph: Value = serde_json::from_slice(&response.get_ref().graph).unwrap();
    let mut nodes = graph["nodes"].as_array().unwrap().iter();
    let listener = nodes.find(|node| node["tier"] == "listener").unwrap();
    assert_eq!(listener["port"], json!({"protocol": "HTTP", "number": 8080}));

    let trace = move || {
        plugin(
            &["trace", "http://cart.example.com:8080/", "-o", "json", "--agent", &api],
            "",
        )
    };
    let (_, out, err) = tokio::task::spawn_blocking(trace).await.unwrap();
    let trace: Value = serde_json::from_str(&out).expect(&err);
    let finding = json!({
        "code": "EGX-2201",
        "object": {"kind": "HTTPRoute", "namespace": "shop", "name": "cart"},
        "path": "spec.rules[0].backendRefs[0].name",
    });
    assert_eq!(trace["decidedBy"], finding, "{trace:#}");
}
