//! BackendTLSPolicy: each port of a Service has its own TLS, and its own protocol within.

use gateway_pipeline_tests::manifests::{GATEWAY, http_route};
use gateway_pipeline_tests::pipeline::proxy_config_for;

const OBJECTS: &str = "
apiVersion: v1
kind: Service
metadata: {name: cart, namespace: shop}
spec:
  clusterIP: 10.96.0.10
  ports: [{name: a, port: 1, appProtocol: kubernetes.io/wss}, {name: b, port: 2}, {name: c, port: 3}]
---
apiVersion: discovery.k8s.io/v1
kind: EndpointSlice
metadata: {name: cart, namespace: shop, labels: {kubernetes.io/service-name: cart}}
addressType: IPv4
ports: [{name: a, port: 1}, {name: b, port: 2}, {name: c, port: 3}]
endpoints: [{addresses: [10.0.0.1]}]
---
apiVersion: gateway.networking.k8s.io/v1
kind: BackendTLSPolicy
metadata: {name: cart, namespace: shop}
spec:
  targetRefs:
  - {group: '', kind: Service, name: cart, sectionName: a}
  - {group: '', kind: Service, name: cart, sectionName: b}
  validation: {hostname: cart.example.com, wellKnownCACertificates: System}
";

#[test]
fn backend_tls_applies_per_port_and_a_wss_port_uses_http1() {
    let rules = "  rules:
  - {matches: [{path: {value: /a}}], backendRefs: [{name: cart, port: 1}]}
  - {matches: [{path: {value: /b}}], backendRefs: [{name: cart, port: 2}]}
  - {matches: [{path: {value: /c}}], backendRefs: [{name: cart, port: 3}]}";
    let proxy = proxy_config_for(&[GATEWAY, OBJECTS, &http_route("checkout", rules)]);
    for (rule, speaks) in [
        (0, "explicitHttpConfig: {httpProtocolOptions: {}}"),
        (1, "autoConfig: {}"),
    ] {
        let wanted = format!(
            "transportSocketMatches: [{{transportSocket: {{typedConfig: {{sni: cart.example.com}}}}}}]
typedExtensionProtocolOptions: {{envoy.extensions.upstreams.http.v3.HttpProtocolOptions: {{{speaks}}}}}"
        );
        proxy.expect_cluster(&format!("httproute/shop/checkout/rule/{rule}"), &wanted);
    }
    proxy.expect_cluster("httproute/shop/checkout/rule/2", "transportSocketMatches: null");
}

#[test]
fn backend_alpn_omits_h2_for_websockets_and_for_an_empty_list() {
    let parameters = "  infrastructure: {parametersRef: {group: gateway.envoyproxy.io, kind: EnvoyProxy, name: it}}";
    let gateway = GATEWAY.replace("  listeners:", &format!("{parameters}\n  listeners:"));
    for (list, port, offered) in [("[h2, http/1.1]", 1, "[http/1.1]"), ("[]", 2, "null")] {
        let parameters = format!(
            "apiVersion: gateway.envoyproxy.io/v1alpha1
kind: EnvoyProxy
metadata: {{name: it, namespace: infra}}
spec: {{backendTLS: {{alpnProtocols: {list}}}}}"
        );
        let route = http_route(
            "checkout",
            &format!("  rules: [{{backendRefs: [{{name: cart, port: {port}}}]}}]"),
        );
        let wanted = format!(
            "transportSocketMatches: [{{transportSocket: {{typedConfig: {{commonTlsContext: {{alpnProtocols: {offered}}}}}}}}}]
typedExtensionProtocolOptions: {{envoy.extensions.upstreams.http.v3.HttpProtocolOptions: {{autoConfig: null}}}}"
        );
        proxy_config_for(&[&gateway, &parameters, OBJECTS, &route])
            .expect_cluster("httproute/shop/checkout/rule/0", &wanted);
    }
}
