//! `RequestMirror`: a copy of all or some requests goes to another backend.

use gateway_pipeline_tests::contains::assert_contains;
use gateway_pipeline_tests::manifests::{GATEWAY, filter_ref, http_route, route_filter, service};
use gateway_pipeline_tests::pipeline::Pipeline;
use serde_json::Value;

use crate::serve_route;

#[test]
fn request_mirror_gets_its_own_cluster() {
    let proxy = serve_route(
        "
  rules:
  - filters: [{type: RequestMirror, requestMirror: {backendRef: {name: stock, port: 80}}}]
    backendRefs: [{name: cart, port: 80}]",
    );
    let copy = "httproute/shop/checkout/rule/0-mirror-0";
    proxy.expect_route("*", &format!("route: {{requestMirrorPolicies: [{{cluster: {copy}}}]}}"));
    assert_eq!(proxy.endpoints(copy), ["10.0.0.2:8080"]);
}

#[test]
fn mirror_percent_and_fraction_become_runtime_fractions() {
    let proxy = serve_route(
        "
  rules:
  - filters:
    - {type: RequestMirror, requestMirror: {percent: 20, backendRef: {name: stock, port: 80}}}
    - {type: RequestMirror, requestMirror: {fraction: {numerator: 1, denominator: 8}, backendRef: {name: cart, port: 80}}}
    backendRefs: [{name: cart, port: 80}]",
    );
    proxy.expect_route(
        "*",
        "
route:
  requestMirrorPolicies:
  - {cluster: httproute/shop/checkout/rule/0-mirror-0, runtimeFraction: {defaultValue: {numerator: 200000, denominator: MILLION}}}
  - {cluster: httproute/shop/checkout/rule/0-mirror-1, runtimeFraction: {defaultValue: {numerator: 125000, denominator: MILLION}}}",
    );
}

#[test]
fn mirror_without_endpoints_is_reported_and_the_route_keeps_serving() {
    let rules = "  rules:
  - filters: [{type: RequestMirror, requestMirror: {backendRef: {name: stock, port: 80}}}]
    backendRefs: [{name: cart, port: 80}]";
    let cart = service("shop", "cart", &[("10.0.0.1", 8080)]);
    let stock = service("shop", "stock", &[]);
    let pipeline = Pipeline::new(&[GATEWAY, &cart, &stock, &http_route("checkout", rules)]);
    let status = "parents: [{conditions: [{reason: Accepted}, {reason: ResolvedRefs}, {reason: EndpointsNotFound}]}]";
    pipeline.expect_status("HTTPRoute", "shop/checkout", status);
    pipeline
        .proxy("infra/edge")
        .expect_route("*", "route: {cluster: httproute/shop/checkout/rule/0}");
}

const RULE: &str = "httproute/shop/checkout/rule/0";
const CART: &str = "{name: cart, port: 80}";

fn mirror_to(backend: &str) -> String {
    format!("{{type: RequestMirror, requestMirror: {{backendRef: {{{backend}, port: 80}}}}}}")
}

/// A Route with one rule, the Services `cart` and `stock`, and `more` documents.
fn translate_rule(configuration: &str, filters: &str, backends: &str, more: &[&str]) -> Pipeline {
    let route = http_route(
        "checkout",
        &format!("  rules: [{{filters: [{filters}], backendRefs: [{backends}]}}]"),
    );
    let [cart, stock] = ["cart", "stock"].map(|name| service("shop", name, &[("10.0.0.1", 8080)]));
    Pipeline::with_config(configuration, &[&[GATEWAY, &cart, &stock, &route][..], more].concat())
}

fn traffic_policy(target: &str, settings: &str) -> String {
    format!(
        "apiVersion: gateway.envoyproxy.io/v1alpha1\nkind: BackendTrafficPolicy\nmetadata: {{name: settings, namespace: shop}}
spec: {{targetRefs: [{{{target}}}], {settings}}}"
    )
}

/// The severity and the path of each finding that `explain` has for the Route.
fn findings(pipeline: &Pipeline) -> Vec<String> {
    let report = pipeline.explain("HTTPRoute", "shop", "checkout");
    let mut found = Vec::new();
    for layer in report["layers"].as_array().into_iter().flatten() {
        for finding in layer["findings"].as_array().into_iter().flatten() {
            found.push(format!("{} {}", finding["severity"], finding["path"]).replace('"', ""));
        }
    }
    found
}

#[test]
fn fault_that_only_costs_copies_is_a_warning_of_a_route_that_serves() {
    let [first, second] =
        ["host", "second"].map(|name| route_filter(name, "requestMirror: {hostname: {type: Backend}}"));
    let address =
        "apiVersion: gateway.envoyproxy.io/v1alpha1\nkind: Backend\nmetadata: {name: address, namespace: shop}
spec: {endpoints: [{ip: {address: 192.0.2.1, port: 80}}]}";
    let foreign = service("other", "stock", &[("10.0.0.1", 8080)]);
    let to_stock = mirror_to("name: stock");
    let to_address = mirror_to("group: gateway.envoyproxy.io, kind: Backend, name: address");
    let host = filter_ref("host");
    let with_filter = |filter: &str| format!("{{name: cart, port: 80, filters: [{filter}]}}");
    for (filters, backends, path) in [
        (
            mirror_to("name: gone"),
            CART.to_owned(),
            "spec.rules[0].filters[0].requestMirror.backendRef.name",
        ),
        (
            mirror_to("name: stock, namespace: other"),
            CART.to_owned(),
            "spec.rules[0].filters[0].requestMirror.backendRef.namespace",
        ),
        (
            format!("{host}, {to_stock}, {to_address}"),
            CART.to_owned(),
            "spec.rules[0].filters[2].requestMirror.backendRef",
        ),
        (
            format!("{host}, {to_stock}, {}", filter_ref("second")),
            CART.to_owned(),
            "spec.requestMirror.hostname",
        ),
        (
            String::new(),
            with_filter(&host),
            "spec.rules[0].backendRefs[0].filters[0]",
        ),
        (
            String::new(),
            with_filter(&to_stock),
            "spec.rules[0].backendRefs[0].filters[0]",
        ),
    ] {
        let pipeline = translate_rule("", &filters, &backends, &[&first, &second, address, &foreign]);
        assert_eq!(findings(&pipeline), [format!("warning {path}")]);
        let report = pipeline.explain("HTTPRoute", "shop", "checkout");
        for layer in 0..3 {
            assert_eq!(report["layers"][layer]["verdict"], "yes", "{path}");
        }
        pipeline.proxy("infra/edge").expect_route("*", "directResponse: null");
    }
}

#[test]
fn fault_of_a_backend_precedes_that_of_an_earlier_mirror() {
    let pipeline = translate_rule("", &mirror_to("name: gone"), "{name: lost, port: 80}", &[]);
    let expected = [
        "error spec.rules[0].backendRefs[0].name",
        "warning spec.rules[0].filters[0].requestMirror.backendRef.name",
    ];
    assert_eq!(findings(&pipeline), expected);
}

#[test]
fn mirror_without_http2_loses_only_the_grpc_check_and_the_policy_warns_of_it() {
    let grpc = service("shop", "grpc", &[("10.0.0.1", 8080)])
        .replace("port: 80,", "port: 80, appProtocol: kubernetes.io/h2c,");
    let policy = traffic_policy(
        "group: gateway.networking.k8s.io, kind: HTTPRoute, name: checkout",
        "healthCheck: {active: {type: GRPC}, passive: {consecutive5XxErrors: 2}}",
    );
    let mirrors = format!("{}, {}", mirror_to("name: stock"), mirror_to("name: grpc"));
    let pipeline = translate_rule("", &mirrors, "{name: grpc, port: 80}", &[&grpc, &policy]);
    let proxy = pipeline.proxy("infra/edge");
    let passive = "outlierDetection: {consecutive5xx: 2}";
    proxy.expect_cluster(
        &format!("{RULE}-mirror-0"),
        &format!("{{healthChecks: null, {passive}}}"),
    );
    for cluster in [RULE.to_owned(), format!("{RULE}-mirror-1")] {
        proxy.expect_cluster(
            &cluster,
            &format!("{{healthChecks: [{{grpcHealthCheck: {{}}}}], {passive}}}"),
        );
    }
    let conditions = "ancestors: [{conditions: [{reason: Accepted}, {type: Warning, reason: MirrorNotChecked}]}]";
    pipeline.expect_status("BackendTrafficPolicy", "shop/settings", conditions);
}

#[test]
fn policy_on_a_backend_applies_to_its_mirror_where_clusters_are_shared() {
    let policy = traffic_policy(
        "group: '', kind: Service, name: stock",
        "mergeType: JSONMerge, timeout: {tcp: {connectTimeout: 7s}}",
    );
    for (configuration, timeout, reason) in [
        ("envoyProxy: {mergeBackends: {}}", "7s", "Accepted"),
        ("", "10s", "NotMerged"),
    ] {
        let pipeline = translate_rule(configuration, &mirror_to("name: stock"), CART, &[&policy]);
        let proxy = pipeline.proxy("infra/edge");
        let mirror: &Value = &proxy.route("*")["route"]["requestMirrorPolicies"][0];
        let cluster = mirror["cluster"].as_str().unwrap();
        assert!(cluster.starts_with(&format!("{RULE}-mirror-0")), "{cluster}");
        assert_contains(proxy.cluster(cluster), &format!("connectTimeout: {timeout}"));
        assert_eq!(proxy.endpoints(cluster), ["10.0.0.1:8080"]);
        let conditions = format!("ancestors: [{{conditions: [{{reason: {reason}}}]}}]");
        pipeline.expect_status("BackendTrafficPolicy", "shop/settings", &conditions);
    }
}
