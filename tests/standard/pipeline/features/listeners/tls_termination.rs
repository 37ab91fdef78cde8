//! HTTPS listeners: certificates from Secrets, the right one chosen by the name the client asks for.

use gateway_pipeline_tests::certificates::{CertAndKey, TestCa, secret};
use gateway_pipeline_tests::contains::assert_contains;
use gateway_pipeline_tests::manifests::{GATEWAY, http_route, service};
use gateway_pipeline_tests::pipeline::{Pipeline, proxy_config_for};
use gateway_xds::table::ResourceType;

fn gateway(listeners: &str) -> String {
    GATEWAY.replace(
        "  - {name: http, protocol: HTTP, port: 8080, allowedRoutes: {namespaces: {from: All}}}",
        listeners,
    )
}

fn checkout() -> String {
    http_route("checkout", "  rules: [{backendRefs: [{name: cart, port: 80}]}]")
}

#[test]
fn https_listeners_on_one_port_select_their_certificate_by_sni() {
    let ca = TestCa::new();
    let listeners = "
  - name: shop
    protocol: HTTPS
    port: 8443
    hostname: shop.example.com
    tls: {certificateRefs: [{name: shop}]}
    allowedRoutes: {namespaces: {from: All}}
  - name: help
    protocol: HTTPS
    port: 8443
    hostname: help.example.com
    tls: {certificateRefs: [{name: help}]}
    allowedRoutes: {namespaces: {from: All}}";
    let proxy = proxy_config_for(&[
        &gateway(listeners),
        &secret("infra", "shop", &ca.certificate("shop.example.com")),
        &secret("infra", "help", &ca.certificate("help.example.com")),
        &service("shop", "cart", &[("10.0.0.1", 8080)]),
        &checkout(),
    ]);
    proxy.expect_listener(
        "infra/edge/shop",
        "
filterChains:
- filterChainMatch: {serverNames: [shop.example.com]}
  transportSocket: {typedConfig: {commonTlsContext: {tlsCertificateSdsSecretConfigs: [{name: infra/shop}]}}}
- filterChainMatch: {serverNames: [help.example.com]}
  transportSocket: {typedConfig: {commonTlsContext: {tlsCertificateSdsSecretConfigs: [{name: infra/help}]}}}",
    );
    assert_eq!(proxy.names(ResourceType::Secret), ["infra/help", "infra/shop"]);
}

#[test]
fn listener_certificate_is_sent_as_an_sds_secret() {
    let pair = TestCa::new().certificate("shop.example.com");
    let listeners = "
  - name: shop
    protocol: HTTPS
    port: 8443
    tls: {certificateRefs: [{name: shop}]}
    allowedRoutes: {namespaces: {from: All}}";
    let proxy = proxy_config_for(&[
        &gateway(listeners),
        &secret("infra", "shop", &pair),
        &service("shop", "cart", &[("10.0.0.1", 8080)]),
        &checkout(),
    ]);
    assert_contains(
        proxy.resource(ResourceType::Secret, "infra/shop"),
        "tlsCertificate: {certificateChain: {}, privateKey: {}}",
    );
}

#[test]
fn mismatched_private_key_disables_only_its_own_listener() {
    let ca = TestCa::new();
    let good = ca.certificate("shop.example.com");
    let other = ca.certificate("help.example.com");
    let mixed = CertAndKey {
        certificate: other.certificate,
        key: good.key.clone(),
    };
    let listeners = "
  - name: shop
    protocol: HTTPS
    port: 8443
    hostname: shop.example.com
    tls: {certificateRefs: [{name: shop}]}
    allowedRoutes: {namespaces: {from: All}}
  - name: help
    protocol: HTTPS
    port: 8443
    hostname: help.example.com
    tls: {certificateRefs: [{name: help}]}
    allowedRoutes: {namespaces: {from: All}}";
    let proxy = proxy_config_for(&[
        &gateway(listeners),
        &secret("infra", "shop", &good),
        &secret("infra", "help", &mixed),
        &service("shop", "cart", &[("10.0.0.1", 8080)]),
        &checkout(),
    ]);
    assert_eq!(proxy.names(ResourceType::Secret), ["infra/shop"]);
    proxy.expect_listener(
        "infra/edge/shop",
        "filterChains: [{filterChainMatch: {serverNames: [shop.example.com]}}]",
    );
}

#[test]
fn certificate_secret_created_later_updates_status_and_snapshot() {
    let listeners = "\n  - {name: shop, protocol: HTTPS, port: 8443, tls: {certificateRefs: [{name: shop}]}}";
    let mut pipeline = Pipeline::new(&[&gateway(listeners)]);
    let is_refused = |pipeline: &Pipeline| {
        pipeline
            .status("Gateway", "infra/edge")
            .to_string()
            .contains("InvalidCertificateRef")
    };
    assert!(is_refused(&pipeline));
    pipeline.write(
        "later.yaml",
        &[&secret("infra", "shop", &TestCa::new().certificate("shop.example.com"))],
    );
    assert!(!is_refused(&pipeline));
    assert_eq!(pipeline.proxy("infra/edge").names(ResourceType::Secret), ["infra/shop"]);
}
