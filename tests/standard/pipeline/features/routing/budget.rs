//! The limits on what a Route and a namespace cost.

use gateway_ir::values::regular_expression::literal_prefix;
use gateway_pipeline_tests::manifests::{GATEWAY, filter_ref, http_route, route_filter, service};
use gateway_pipeline_tests::pipeline::Pipeline;

fn gateway_with(limit: &str, value: &str) -> String {
    GATEWAY.replace(
        "{name: eg}",
        &format!("{{name: eg, annotations: {{kubectl-gateway.io/{limit}: '{value}'}}}}"),
    )
}

/// A Route with a response of `kib` KiB for `NAME.com`, created in `year`.
fn page(name: &str, kib: usize, year: u32) -> String {
    let body = "x".repeat(kib << 10);
    let filter = route_filter(
        name,
        &format!("directResponse: {{body: {{type: Inline, inline: {body}}}}}"),
    );
    let spec = format!(
        "  hostnames: [{name}.com]\n  rules: [{{filters: [{}]}}]",
        filter_ref(name)
    );
    let created = format!("namespace: shop, creationTimestamp: '{year}-01-01T00:00:00Z'");
    format!(
        "{filter}\n---{}",
        http_route(name, &spec).replace("namespace: shop", &created)
    )
}

fn to_cart(name: &str) -> String {
    let rules = "rules: [{backendRefs: [{name: cart, port: 80}]}]";
    http_route(name, &format!("  hostnames: [{name}.com, {name}.org]\n  {rules}"))
}

fn cart() -> String {
    service("shop", "cart", &[("10.0.0.1", 8080)])
}

/// A SecurityPolicy `cors` with this many wildcard origins.
fn cors(namespace: &str, target: &str, origins: usize) -> String {
    let origins: Vec<String> = (0..origins).map(|index| format!("https://*.site{index}.com")).collect();
    format!(
        "
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: SecurityPolicy
metadata: {{name: cors, namespace: {namespace}}}
spec:
  targetRefs: [{{group: gateway.networking.k8s.io, {target}}}]
  cors: {{allowOrigins: {origins:?}}}
"
    )
}

fn is_closed(pipeline: &Pipeline, name: &str) -> bool {
    pipeline
        .proxy("infra/edge")
        .route(&format!("{name}.com"))
        .pointer("/directResponse/status")
        == Some(&500.into())
}

#[track_caller]
fn assert_mentions(document: &serde_json::Value, parts: &[&str]) {
    for part in parts {
        assert!(document.to_string().contains(part), "{part} is not in {document}");
    }
}

#[test]
fn route_above_its_size_limit_returns_500_until_the_limit_is_raised() {
    let mut pipeline = Pipeline::new(&[&page("big", 3, 2020), &page("small", 1, 2021)]);
    pipeline.write("gateway.yaml", &[&gateway_with("max-route-size", "2Ki")]);
    assert!(is_closed(&pipeline, "big") && !is_closed(&pipeline, "small"));
    let parts = ["spec.rules[0].filters", "2048 bytes", "max-route-size"];
    assert_mentions(&pipeline.status("HTTPRoute", "shop/big"), &parts);
    assert_mentions(&pipeline.explain("HTTPRoute", "shop", "big"), &parts);

    pipeline.write("gateway.yaml", &[&gateway_with("max-route-size", "1Mi")]);
    assert!(!is_closed(&pipeline, "big"));
}

#[test]
fn namespace_admits_the_oldest_routes_that_fit_after_any_change() {
    let gateway = gateway_with("max-namespace-size", "7Ki");
    let middle = page("b", 3, 2021);
    let young = page("a", 1, 2022);
    let mut pipeline = Pipeline::new(&[&gateway, &middle, &young]);
    for (kib, closed) in [(4, [true, false]), (1, [false, false]), (3, [false, true])] {
        let old = page("c", kib, 2020);
        pipeline.write("old.yaml", &[&old]);
        assert_eq!(["b", "a"].map(|name| is_closed(&pipeline, name)), closed, "{kib}");
        let fresh = Pipeline::new(&[&gateway, &middle, &young, &old]);
        assert_eq!(pipeline.output().translation, fresh.output().translation);
    }
    pipeline.remove("old.yaml");
    assert!(!is_closed(&pipeline, "a"));
}

#[test]
fn costly_expression_is_closed_by_its_beginning_with_the_same_precedence() {
    let costly = format!("/files{}", "/[a-z0-9_-]{1,1000}".repeat(30));
    let rules = format!("rules: [{{matches: [{{path: {{type: RegularExpression, value: '{costly}'}}}}]}}]");
    let pipeline = Pipeline::new(&[
        GATEWAY,
        &http_route("a", &format!("  hostnames: [a.com, b.com]\n  {rules}")),
    ]);
    assert_mentions(
        &pipeline.status("HTTPRoute", "shop/a"),
        &["LimitExceeded", "spec.rules[0].matches"],
    );

    let proxy = pipeline.proxy("infra/edge");
    let served = proxy.route("a.com")["match"]["safeRegex"]["regex"].as_str().unwrap();
    assert_eq!(served.replace('_', ""), r"/files/(?P<x>\C*)");
    assert_eq!(served.len(), costly.len());
}

#[test]
fn literal_prefix_leaves_out_what_is_optional() {
    for (expression, prefix) in [("^/a/(b|c)", "/a/"), ("/ab?", "/a"), ("/a|/b", ""), ("/ab(?i)*", "/a")] {
        assert_eq!(literal_prefix(expression), prefix, "{expression}");
    }
}

#[test]
fn policy_that_takes_its_route_above_a_limit_is_refused_with_its_field() {
    let gateway = gateway_with("max-route-regex-size", "1k");
    let policy = cors("shop", "kind: HTTPRoute, name: a", 10);
    let pipeline = Pipeline::new(&[&gateway, &cart(), &to_cart("a"), &to_cart("b"), &policy]);
    assert!(is_closed(&pipeline, "a") && !is_closed(&pipeline, "b"));
    let parts = ["spec.cors", "max-route-regex-size"];
    assert_mentions(&pipeline.status("SecurityPolicy", "shop/cors"), &parts);
    assert_mentions(&pipeline.explain("HTTPRoute", "shop", "a"), &parts);
}

#[test]
fn gateway_policy_is_refused_only_if_one_copy_is_above_the_limit() {
    let gateway = gateway_with("max-route-regex-size", "1k");
    for (origins, is_refused) in [(10, false), (30, true)] {
        let policy = cors("infra", "kind: Gateway, name: edge", origins);
        let pipeline = Pipeline::new(&[&gateway, &cart(), &to_cart("a"), &policy]);
        assert!(is_closed(&pipeline, "a"));
        let status = pipeline.status("SecurityPolicy", "infra/cors").to_string();
        assert_eq!(status.contains("max-route-regex-size"), is_refused, "{status}");
    }
}

#[test]
fn service_with_many_endpoints_does_not_refuse_its_route() {
    let endpoints: Vec<_> = (1..200).map(|port| ("10.0.0.1", port)).collect();
    let gateway = gateway_with("max-route-size", "2Ki");
    let pipeline = Pipeline::new(&[&gateway, &service("shop", "cart", &endpoints), &to_cart("a")]);
    assert!(!is_closed(&pipeline, "a"));
}

#[test]
fn tcp_route_above_its_limit_forwards_nothing() {
    let route = http_route("a", "  rules: [{backendRefs: [{name: cart, port: 80}]}]").replace("HTTPRoute", "TCPRoute");
    for (limit, backends) in [("100", 0), ("1Mi", 1)] {
        let gateway = gateway_with("max-route-size", limit).replace("protocol: HTTP", "protocol: TCP");
        let pipeline = Pipeline::new(&[&gateway, &cart(), &route]);
        let served = &pipeline.output().translation.xds["infra/edge"].tcp[0].routes[0];
        assert_eq!(served.destination.as_ref().unwrap().settings.len(), backends);
    }
}

#[test]
fn unreadable_limit_is_reported_on_the_class_and_routes_are_served() {
    let pipeline = Pipeline::new(&[&gateway_with("max-route-size", "8MB"), &cart(), &to_cart("a")]);
    assert_mentions(&pipeline.status("GatewayClass", "eg"), &["False", "8MB"]);
    assert_mentions(&pipeline.explain("GatewayClass", "", "eg"), &["metadata.annotations"]);
    assert!(!is_closed(&pipeline, "a"));
}
