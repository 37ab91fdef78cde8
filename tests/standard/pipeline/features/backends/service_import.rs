//! ServiceImport (multicluster.x-k8s.io) as a backend: by the endpoints of its slices.

use gateway_pipeline_tests::manifests::{GATEWAY, http_route, service};
use gateway_pipeline_tests::pipeline::proxy_config_for;

#[test]
fn service_import_endpoints_are_found_by_the_multicluster_label() {
    let import = "
apiVersion: multicluster.x-k8s.io/v1alpha1
kind: ServiceImport
metadata: {name: cart, namespace: shop}
spec:
  type: ClusterSetIP
  ips: [10.97.0.1]
  ports: [{name: http, port: 80, protocol: TCP}]
---
apiVersion: discovery.k8s.io/v1
kind: EndpointSlice
metadata: {name: cart-import, namespace: shop, labels: {multicluster.kubernetes.io/service-name: cart}}
addressType: IPv4
ports: [{name: http, port: 8080, protocol: TCP}]
endpoints: [{addresses: [10.7.0.1], conditions: {ready: true}}]
";
    let route = http_route(
        "checkout",
        "  rules: [{backendRefs: [{group: multicluster.x-k8s.io, kind: ServiceImport, name: cart, port: 80}]}]",
    );
    let proxy = proxy_config_for(&[GATEWAY, import, &route]);
    assert_eq!(proxy.endpoints("httproute/shop/checkout/rule/0"), ["10.7.0.1:8080"]);
}

/// Cilium ClusterMesh creates such slices.
#[test]
fn a_slice_with_both_labels_serves_the_service_and_the_import() {
    let both = "service-name: cart, multicluster.kubernetes.io/service-name: cart";
    let cart = service("shop", "cart", &[("10.7.0.1", 8080)]).replace("service-name: cart", both);
    let import = "
apiVersion: multicluster.x-k8s.io/v1alpha1
kind: ServiceImport
metadata: {name: cart, namespace: shop}
spec: {type: ClusterSetIP, ports: [{name: http, port: 80, protocol: TCP}]}
";
    let rules = "  rules:
  - {matches: [{path: {value: /a}}], backendRefs: [{name: cart, port: 80}]}
  - backendRefs: [{group: multicluster.x-k8s.io, kind: ServiceImport, name: cart, port: 80}]";
    let proxy = proxy_config_for(&[GATEWAY, &cart, import, &http_route("checkout", rules)]);
    for rule in 0..2 {
        assert_eq!(
            proxy.endpoints(&format!("httproute/shop/checkout/rule/{rule}")),
            ["10.7.0.1:8080"]
        );
    }
}
