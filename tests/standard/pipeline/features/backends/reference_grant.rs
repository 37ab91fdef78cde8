//! ReferenceGrant. Without one, a backend in another namespace returns 500, and a certificate there isn't used.

use gateway_pipeline_tests::certificates::{TestCa, secret};
use gateway_pipeline_tests::manifests::{GATEWAY, http_route, service};
use gateway_pipeline_tests::pipeline::{Pipeline, proxy_config_for};
use gateway_xds::table::ResourceType;

const ROUTE: &str = "  rules: [{backendRefs: [{name: cart, namespace: stores, port: 80}]}]";

const GRANT: &str = "
apiVersion: gateway.networking.k8s.io/v1
kind: ReferenceGrant
metadata: {name: shop, namespace: stores}
spec:
  from: [{group: gateway.networking.k8s.io, kind: HTTPRoute, namespace: shop}]
  to: [{group: '', kind: Service, name: cart}]
";

#[test]
fn backend_in_another_namespace_is_served_only_while_granted() {
    let cart = service("stores", "cart", &[("10.0.0.1", 8080)]);
    let mut pipeline = Pipeline::new(&[GATEWAY, &cart, &http_route("checkout", ROUTE)]);
    pipeline
        .proxy("infra/edge")
        .expect_route("*", "{directResponse: {status: 500}, route: null}");

    pipeline.expect_status(
        "HTTPRoute",
        "shop/checkout",
        "
parents:
- conditions:
  - {type: Accepted, status: 'True'}
  - {type: ResolvedRefs, status: 'False', reason: RefNotPermitted}",
    );

    pipeline.write("grant.yaml", &[GRANT]);
    assert_eq!(
        pipeline.proxy("infra/edge").names(ResourceType::Endpoints),
        ["httproute/shop/checkout/rule/0"]
    );

    pipeline.remove("grant.yaml");
    assert_eq!(
        pipeline.proxy("infra/edge").names(ResourceType::Endpoints),
        [] as [&str; 0]
    );
}

#[test]
fn grant_for_another_namespace_or_name_does_not_permit_the_backend() {
    let cart = service("stores", "cart", &[("10.0.0.1", 8080)]);
    for grant in [
        GRANT.replace("namespace: shop}", "namespace: infra}"),
        GRANT.replace("name: cart", "name: other"),
    ] {
        let proxy = proxy_config_for(&[GATEWAY, &cart, &grant, &http_route("checkout", ROUTE)]);
        proxy.expect_route("*", "{directResponse: {status: 500}, route: null}");
    }
}

#[test]
fn certificate_in_another_namespace_needs_a_reference_grant() {
    let https = GATEWAY.replace(
        "{name: http, protocol: HTTP, port: 8080, ",
        "{name: https, protocol: HTTPS, port: 8443, tls: {certificateRefs: [{name: shop, namespace: secrets}]}, ",
    );
    let certificate = secret("secrets", "shop", &TestCa::new().certificate("shop.example.com"));
    let route = http_route("checkout", "  rules: [{backendRefs: [{name: cart, port: 80}]}]");
    let cart = service("shop", "cart", &[("10.0.0.1", 8080)]);
    let grant = GRANT
        .replace("namespace: stores", "namespace: secrets")
        .replace("kind: HTTPRoute, namespace: shop", "kind: Gateway, namespace: infra")
        .replace("kind: Service, name: cart", "kind: Secret");

    let without = proxy_config_for(&[&https, &certificate, &route, &cart]);
    assert_eq!(without.listeners(), [] as [&str; 0]);

    let with = proxy_config_for(&[&https, &certificate, &route, &cart, &grant]);
    assert_eq!(with.listeners(), ["infra/edge/https"]);
    assert_eq!(with.names(ResourceType::Secret), ["secrets/shop"]);
}

#[test]
fn gateway_client_certificate_in_another_namespace_needs_a_reference_grant() {
    let reference = "  tls: {backend: {clientCertificateRef: {name: client, namespace: secrets}}}";
    let gateway = GATEWAY.replace("  listeners:", &format!("{reference}\n  listeners:"));
    let certificate = secret("secrets", "client", &TestCa::new().certificate("edge.example.com"));
    let route = http_route("checkout", "  rules: [{backendRefs: [{name: cart, port: 80}]}]");
    let cart = service("shop", "cart", &[("10.0.0.1", 8080)]);
    let backend_tls = "
apiVersion: gateway.networking.k8s.io/v1
kind: BackendTLSPolicy
metadata: {name: cart, namespace: shop}
spec:
  targetRefs: [{group: '', kind: Service, name: cart}]
  validation: {hostname: cart.example.com, wellKnownCACertificates: System}";
    let grant = GRANT
        .replace("namespace: stores", "namespace: secrets")
        .replace("kind: HTTPRoute, namespace: shop", "kind: Gateway, namespace: infra")
        .replace("kind: Service, name: cart", "kind: Secret");

    for (grant, is_sent) in [("", false), (grant.as_str(), true)] {
        let proxy = proxy_config_for(&[&gateway, &certificate, &route, &cart, backend_tls, grant]);
        let secrets = proxy.names(ResourceType::Secret);
        assert_eq!(
            secrets.iter().any(|name| name.contains("secrets/client")),
            is_sent,
            "{secrets:?}"
        );
    }
}
