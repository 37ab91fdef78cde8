//! `appProtocol` of a Service port: the upstream protocol.

use gateway_pipeline_tests::manifests::{GATEWAY, http_route, service};
use gateway_pipeline_tests::pipeline::proxy_config_for;

#[test]
fn h2c_app_protocol_makes_the_cluster_use_http2() {
    let h2c = service("shop", "cart", &[("10.0.0.1", 8080)]).replace(
        "protocol: TCP}]\n---",
        "protocol: TCP, appProtocol: kubernetes.io/h2c}]\n---",
    );
    assert!(h2c.contains("appProtocol"));
    let route = http_route("checkout", "  rules: [{backendRefs: [{name: cart, port: 80}]}]");
    let proxy = proxy_config_for(&[GATEWAY, &h2c, &route]);
    proxy.expect_cluster(
        "httproute/shop/checkout/rule/0",
        "
typedExtensionProtocolOptions:
  envoy.extensions.upstreams.http.v3.HttpProtocolOptions:
    explicitHttpConfig: {http2ProtocolOptions: {}}",
    );
}

#[test]
fn port_without_app_protocol_keeps_the_http1_default() {
    let route = http_route("checkout", "  rules: [{backendRefs: [{name: cart, port: 80}]}]");
    let proxy = proxy_config_for(&[GATEWAY, &service("shop", "cart", &[("10.0.0.1", 8080)]), &route]);
    proxy.expect_cluster("httproute/shop/checkout/rule/0", "typedExtensionProtocolOptions: null");
}
