//! ClientTrafficPolicy: on one listener, on a whole Gateway, and the status of the overridden one.

use gateway_pipeline_tests::manifests::GATEWAY;
use gateway_pipeline_tests::pipeline::Pipeline;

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

#[test]
fn listener_policy_overrides_gateway_policy_for_that_listener_only() {
    let listener = "  - {name: http, protocol: HTTP, port: 8080, allowedRoutes: {namespaces: {from: All}}}";
    let two = format!("{listener}\n  - {{name: other, protocol: HTTP, port: 8081}}");
    let own = policy("own", ", sectionName: http", 7);
    let whole = policy("whole", "", 9);
    let pipeline = Pipeline::new(&[&GATEWAY.replace(listener, &two), &own, &whole]);
    let proxy = pipeline.proxy("infra/edge");
    for (name, limit) in [("infra/edge/http", 7), ("infra/edge/other", 9)] {
        let listener = proxy.listener(name).to_string();
        assert!(
            listener.contains(&format!(r#""maxConnections":"{limit}""#)),
            "{listener}"
        );
    }
    pipeline.expect_status(
        "ClientTrafficPolicy",
        "infra/whole",
        "
ancestors:
- ancestorRef: {kind: Gateway, name: edge, namespace: infra}
  conditions: [{type: Accepted, status: 'True'}, {type: Overridden, status: 'True'}]",
    );
}
