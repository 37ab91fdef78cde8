//! `hostnames`: a route serves the intersection of its hostnames with the listener's.

use gateway_pipeline_tests::manifests::{GATEWAY, http_route, service};
use gateway_pipeline_tests::pipeline::proxy_config_for;

const BACKEND: &str = "  rules: [{backendRefs: [{name: cart, port: 80}]}]";

fn gateway(listeners: &str) -> String {
    GATEWAY.replace(
        "  - {name: http, protocol: HTTP, port: 8080, allowedRoutes: {namespaces: {from: All}}}",
        listeners,
    )
}

fn serve_routes(listeners: &str, routes: &[(&str, &str)]) -> gateway_pipeline_tests::proxy_config::ProxyConfig {
    let mut documents = vec![gateway(listeners), service("shop", "cart", &[("10.0.0.1", 8080)])];
    documents.extend(
        routes
            .iter()
            .map(|(name, hostnames)| http_route(name, &format!("  hostnames: {hostnames}\n{BACKEND}"))),
    );
    proxy_config_for(&documents.iter().map(String::as_str).collect::<Vec<_>>())
}

const ALL: &str = "allowedRoutes: {namespaces: {from: All}}";

#[test]
fn each_route_hostname_becomes_a_virtual_host() {
    let proxy = serve_routes(
        &format!("  - {{name: http, protocol: HTTP, port: 8080, {ALL}}}"),
        &[("checkout", "[shop.example.com, '*.example.org']")],
    );
    assert_eq!(
        proxy.domains(),
        ["infra/edge/http: *.example.org", "infra/edge/http: shop.example.com"]
    );
}

#[test]
fn route_without_hostnames_inherits_the_listener_hostname() {
    let proxy = serve_routes(
        &format!("  - {{name: http, protocol: HTTP, port: 8080, hostname: '*.example.com', {ALL}}}"),
        &[("checkout", "[]")],
    );
    proxy.expect_route("*.example.com", "route: {cluster: httproute/shop/checkout/rule/0}");
}

#[test]
fn wildcard_listener_serves_only_the_route_hostnames_it_matches() {
    let proxy = serve_routes(
        &format!("  - {{name: http, protocol: HTTP, port: 8080, hostname: '*.example.com', {ALL}}}"),
        &[("checkout", "[shop.example.com, other.org]")],
    );
    proxy.expect_route("shop.example.com", "route: {cluster: httproute/shop/checkout/rule/0}");
    assert!(
        !proxy.domains().iter().any(|domain| domain.contains("other.org")),
        "{:?}",
        proxy.domains()
    );
}

#[test]
fn route_without_intersecting_hostnames_is_not_served() {
    let proxy = serve_routes(
        &format!("  - {{name: http, protocol: HTTP, port: 8080, hostname: shop.example.com, {ALL}}}"),
        &[("checkout", "[other.org]")],
    );
    assert_eq!(proxy.domains(), [] as [&str; 0]);
}

#[test]
fn hostname_that_matches_two_listeners_gets_one_virtual_host() {
    let proxy = serve_routes(
        &format!(
            "  - {{name: any, protocol: HTTP, port: 8080, hostname: '*.example.com', {ALL}}}
  - {{name: shop, protocol: HTTP, port: 8080, hostname: shop.example.com, {ALL}}}"
        ),
        &[("checkout", "[shop.example.com]")],
    );
    // The route matches both listeners, but only the more specific one serves the hostname.
    let hosts: Vec<_> = proxy
        .domains()
        .into_iter()
        .filter(|domain| domain.ends_with(" shop.example.com"))
        .collect();
    assert_eq!(hosts.len(), 1, "{:?}", proxy.domains());
    proxy.expect_route("shop.example.com", "route: {cluster: httproute/shop/checkout/rule/0}");
}
