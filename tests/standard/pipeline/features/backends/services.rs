//! Services as backends: by their endpoints, by their cluster IP where the EnvoyProxy says so, and headless ones.

use gateway_pipeline_tests::manifests::{GATEWAY, http_route, service};
use gateway_pipeline_tests::pipeline::proxy_config_for;

const CLUSTER: &str = "httproute/shop/checkout/rule/0";

fn checkout() -> String {
    http_route("checkout", "  rules: [{backendRefs: [{name: cart, port: 80}]}]")
}

#[test]
fn endpoints_of_all_slices_are_sent_and_unready_ones_drain() {
    let mut cart = service("shop", "cart", &[("10.0.0.1", 8080), ("10.0.0.2", 8081)]);
    cart.push_str(
        "---
apiVersion: discovery.k8s.io/v1
kind: EndpointSlice
metadata: {name: cart-new, namespace: shop, labels: {kubernetes.io/service-name: cart}}
addressType: IPv4
ports: [{name: http, port: 8080, protocol: TCP}]
endpoints: [{addresses: [10.0.0.3], conditions: {ready: false}}]
",
    );
    let proxy = proxy_config_for(&[GATEWAY, &cart, &checkout()]);
    proxy.expect_cluster(
        CLUSTER,
        "{type: EDS, edsClusterConfig: {serviceName: httproute/shop/checkout/rule/0}}",
    );
    // An endpoint that isn't ready drains: its active requests may finish.
    gateway_pipeline_tests::contains::assert_contains(
        proxy.resource(gateway_xds::table::ResourceType::Endpoints, CLUSTER),
        "
endpoints:
- lbEndpoints:
  - {endpoint: {address: {socketAddress: {address: 10.0.0.1, portValue: 8080}}}, healthStatus: null}
  - {endpoint: {address: {socketAddress: {address: 10.0.0.2, portValue: 8081}}}, healthStatus: null}
  - {endpoint: {address: {socketAddress: {address: 10.0.0.3, portValue: 8080}}}, healthStatus: DRAINING}",
    );
}

#[test]
fn routing_type_service_uses_the_cluster_ip_if_there_is_one() {
    let gateway = GATEWAY.replace(
        "  gatewayClassName: eg\n",
        "  gatewayClassName: eg\n  infrastructure: {parametersRef: {group: gateway.envoyproxy.io, kind: EnvoyProxy, name: edge}}\n",
    );
    let proxy = "
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: EnvoyProxy
metadata: {name: edge, namespace: infra}
spec: {routingType: Service}
";
    let cart = service("shop", "cart", &[("10.0.0.1", 8080)]);
    for (address, endpoint) in [
        ("10.96.0.10", "10.96.0.10:80"),
        ("None", "10.0.0.1:8080"),
        ("''", "10.0.0.1:8080"),
        ("cart", "10.0.0.1:8080"),
    ] {
        let cart = cart.replace("clusterIP: 10.96.0.10", &format!("clusterIP: {address}"));
        let proxy = proxy_config_for(&[&gateway, proxy, &cart, &checkout()]);
        assert_eq!(proxy.endpoints(CLUSTER), [endpoint], "{address}");
    }
}

#[test]
fn headless_service_is_routed_by_its_endpoints() {
    let cart = service("shop", "cart", &[("10.0.0.1", 8080)]).replace("clusterIP: 10.96.0.10", "clusterIP: None");
    let proxy = proxy_config_for(&[GATEWAY, &cart, &checkout()]);
    assert_eq!(proxy.endpoints(CLUSTER), ["10.0.0.1:8080"]);
}
