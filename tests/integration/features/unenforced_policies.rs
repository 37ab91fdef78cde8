//! Policies that can't be enforced: their targets fail closed until the policy no longer covers them.

use gateway_shared::xds::table::ResourceType::Route;
use gateway_tests::agent::Agent;
use gateway_tests::manifests::{GATEWAY, http_route, service};

const KEYS: &str = "
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: SecurityPolicy
metadata: {name: keys, namespace: shop}
spec:
  targetRefs: [{group: gateway.networking.k8s.io, kind: HTTPRoute, name: checkout, sectionName: paid}]
  apiKeyAuth: {credentialRefs: [{name: keys}], extractFrom: [{headers: [x-api-key]}]}
";

const RULES: &str = "
  rules:
  - {name: paid, matches: [{path: {value: /paid}}], backendRefs: [{name: cart, port: 80}]}
  - {matches: [{path: {value: /free}}], backendRefs: [{name: cart, port: 80}]}";

#[tokio::test]
async fn invalid_security_policy_closes_the_rules_it_currently_targets() {
    let cart = service("shop", "cart", &[("10.0.0.1", 8080)]);
    let agent = Agent::start(&[GATEWAY, &cart, &http_route("checkout", RULES)]).await;
    let mut client = agent.client("infra/edge");
    // How many routes answer 500.
    let closed = |received: &gateway_tests::xds_client::ReceivedResources| {
        let text: String = received.of(Route).map(|(_, value)| value.to_string()).collect();
        (text.contains("shop/checkout/")).then(|| text.matches("\"status\":500").count())
    };
    client.until("an open route", |received| closed(received) == Some(0)).await;
    agent.write("policy.yaml", &[KEYS]);
    client.until("one closed rule", |received| closed(received) == Some(1)).await;
    agent
        .expect_status(
            "SecurityPolicy",
            "shop/keys",
            "
ancestors:
- ancestorRef: {kind: Gateway, name: edge, namespace: infra}
  controllerName: gateway.envoyproxy.io/gatewayclass-controller
  conditions: [{type: Accepted, status: 'False', reason: Invalid}]",
        )
        .await;
    agent.write("policy.yaml", &[&KEYS.replace(", sectionName: paid", "")]);
    client.until("two closed rules", |received| closed(received) == Some(2)).await;
    agent.write("policy.yaml", &[&KEYS.replace("name: checkout", "name: another")]);
    client.until("an open route again", |received| closed(received) == Some(0)).await;
}
