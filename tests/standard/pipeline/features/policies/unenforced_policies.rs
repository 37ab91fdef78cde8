//! Policies that can't be enforced: their targets fail closed until the policy no longer covers them.

use gateway_pipeline_tests::manifests::{GATEWAY, http_route, service};
use gateway_pipeline_tests::pipeline::Pipeline;
use gateway_xds::table::ResourceType::Route;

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

#[test]
fn invalid_security_policy_closes_the_rules_it_currently_targets() {
    let cart = service("shop", "cart", &[("10.0.0.1", 8080)]);
    let mut pipeline = Pipeline::new(&[GATEWAY, &cart, &http_route("checkout", RULES)]);
    // How many routes answer 500.
    let closed = |pipeline: &Pipeline| {
        let routes = pipeline.proxy("infra/edge").text(Route);
        assert!(routes.contains("shop/checkout/"), "{routes}");
        routes.matches("\"status\":500").count()
    };
    assert_eq!(closed(&pipeline), 0);
    pipeline.write("policy.yaml", &[KEYS]);
    assert_eq!(closed(&pipeline), 1);
    pipeline.expect_status(
        "SecurityPolicy",
        "shop/keys",
        "
ancestors:
- ancestorRef: {kind: Gateway, name: edge, namespace: infra}
  controllerName: gateway.envoyproxy.io/gatewayclass-controller
  conditions: [{type: Accepted, status: 'False', reason: Invalid}]",
    );
    pipeline.write("policy.yaml", &[&KEYS.replace(", sectionName: paid", "")]);
    assert_eq!(closed(&pipeline), 2);
    pipeline.write("policy.yaml", &[&KEYS.replace("name: checkout", "name: another")]);
    assert_eq!(closed(&pipeline), 0);
}
