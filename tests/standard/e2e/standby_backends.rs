//! Rules with priorities, of which a backend is missing.

use std::collections::BTreeSet;

use gateway_tests::client::get;
use gateway_tests::manifests::{filter_ref, http_route, route_filter, service};

use crate::GatewayFixture;

const FALLBACK: &str = "
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: Backend
metadata: {name: fallback, namespace: shop}
spec: {type: KubernetesService, kubernetesService: {name: gone, port: 80}, fallback: true}";

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn missing_backend_gets_a_share_only_at_the_priority_that_serves() {
    let first = |name: &str| format!("{{name: {name}, port: 80}}");
    let standby = |name: &str| format!("{{name: {name}, port: 80, filters: [{}]}}", filter_ref("standby"));
    let fallback = "{group: gateway.envoyproxy.io, kind: Backend, name: fallback}".to_owned();
    let cases = [
        ("priority", vec![first("cart"), standby("gone")], &["cart"][..]),
        ("fallback", vec![first("cart"), fallback], &["cart"]),
        (
            "second",
            vec![first("cart"), standby("gone"), standby("stock"), standby("empty")],
            &["cart"],
        ),
        ("preferred", vec![first("gone"), standby("stock")], &["stock"]),
        (
            "peer",
            vec![first("cart"), first("gone"), standby("gone")],
            &["500", "cart"],
        ),
        (
            "active",
            vec![first("empty"), standby("stock"), standby("gone")],
            &["500", "stock"],
        ),
    ];
    let routes = cases.iter().map(|(name, backends, _)| {
        http_route(
            name,
            &format!(
                "  hostnames: [{name}.example.com]\n  rules: [{{backendRefs: [{}]}}]",
                backends.join(", ")
            ),
        )
    });
    let others = [
        route_filter("standby", "backendPriority: 1"),
        service("shop", "empty", &[]),
        FALLBACK.to_owned(),
    ];
    let documents: Vec<String> = routes.chain(others).collect();
    let documents: Vec<&str> = documents.iter().map(String::as_str).collect();
    let fixture = GatewayFixture::start(&documents).await;
    for (name, _, wanted) in cases {
        let request = get(&format!("{name}.example.com/"));
        fixture.wait_for_success(&request).await;
        let mut seen = BTreeSet::new();
        for _ in 0..40 {
            let response = request.send(fixture.port).await.expect("a response");
            seen.insert(if response.status == 200 {
                response.backend()
            } else {
                response.status.to_string()
            });
        }
        assert_eq!(seen.iter().collect::<Vec<_>>(), wanted, "{name}");
        let status = fixture.agent.status("HTTPRoute", &format!("shop/{name}")).to_string();
        assert!(status.contains("BackendNotFound"), "{status}");
    }
}
