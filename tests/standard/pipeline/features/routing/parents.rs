//! Each parent of a route has its own status, which depends only on that parent.

use gateway_pipeline_tests::manifests::{GATEWAY, http_route, service};
use gateway_pipeline_tests::pipeline::Pipeline;

const RULES: &str = "  rules: [{backendRefs: [{name: cart, port: 80}]}]";

#[test]
fn parent_refs_that_differ_only_in_port_get_separate_statuses() {
    let cart = service("shop", "cart", &[("10.0.0.1", 8080)]);
    for (kind, protocol, names) in [
        ("HTTPRoute", "HTTP", ""),
        ("GRPCRoute", "HTTP", ""),
        (
            "TLSRoute",
            "TLS, tls: {mode: Passthrough}",
            "  hostnames: [a.example.com]\n",
        ),
        ("TCPRoute", "TCP", ""),
        ("UDPRoute", "UDP", ""),
    ] {
        let route = http_route("checkout", &format!("{names}{RULES}"))
            .replace("HTTPRoute", kind)
            .replace("infra}", "infra, port: 8080}, {name: edge, namespace: infra, port: 9}");
        let pipeline = Pipeline::new(&[&GATEWAY.replace("HTTP", protocol), &cart, &route]);
        let verdicts = "parents:
- {parentRef: {port: 8080}, conditions: [{type: Accepted, status: 'True'}, {}]}
- {parentRef: {port: 9}, conditions: [{type: Accepted, status: 'False', reason: NoMatchingParent}, {}]}";
        pipeline.expect_status(kind, "shop/checkout", verdicts);
    }
}

#[test]
fn route_status_and_attached_routes_follow_a_listener_hostname_change() {
    let cart = service("shop", "cart", &[("10.0.0.1", 8080)]);
    let route = http_route("checkout", &format!("  hostnames: [a.example.com]\n{RULES}"));
    let mut pipeline = Pipeline::new(&[GATEWAY, &cart, &route]);
    for (name, reason, count) in [("b", "NoMatchingListenerHostname", 0), ("a", "Accepted", 1)] {
        let gateway = GATEWAY.replace("port: 8080", &format!("port: 8080, hostname: {name}.example.com"));
        pipeline.write("objects.yaml", &[&gateway, &cart, &route]);
        let verdict = format!("parents: [{{conditions: [{{reason: {reason}}}, {{}}]}}]");
        pipeline.expect_status("HTTPRoute", "shop/checkout", &verdict);
        pipeline.expect_status(
            "Gateway",
            "infra/edge",
            &format!("listeners: [{{attachedRoutes: {count}}}]"),
        );
    }
}

#[test]
fn gateway_class_with_invalid_parameters_does_not_affect_other_classes() {
    let bad = "apiVersion: gateway.networking.k8s.io/v1
kind: GatewayClass
metadata: {name: bad}
spec:
  controllerName: gateway.envoyproxy.io/gatewayclass-controller
  parametersRef: {group: gateway.envoyproxy.io, kind: EnvoyProxy, name: gone, namespace: infra}
---
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: {name: another, namespace: infra}
spec: {gatewayClassName: bad, listeners: [{name: http, protocol: HTTP, port: 9000}]}";
    let cart = service("shop", "cart", &[("10.0.0.1", 8080)]);
    let pipeline = Pipeline::new(&[bad, GATEWAY, &cart, &http_route("checkout", RULES)]);
    assert_eq!(
        pipeline.status("Gateway", "infra/another")["conditions"][0]["reason"],
        "InvalidParameters"
    );
    assert_eq!(
        pipeline.proxy("infra/edge").endpoints("httproute/shop/checkout/rule/0"),
        ["10.0.0.1:8080"]
    );
}
