//! BackendTLSPolicy: each port of a Service has its own TLS, and its own protocol within.

use gateway_pipeline_tests::certificates::{TestCa, secret};
use gateway_pipeline_tests::manifests::{GATEWAY, http_route};
use gateway_pipeline_tests::pipeline::{Pipeline, proxy_config_for};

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

const TO_PORT_B: &str = "  rules: [{backendRefs: [{name: cart, port: 2}]}]";

/// The Gateway with these fields of `spec`, and its EnvoyProxy with this `backendTLS`.
fn gateway_with_backend_tls(fields: &str, backend_tls: &str) -> String {
    let parameters = "  infrastructure: {parametersRef: {group: gateway.envoyproxy.io, kind: EnvoyProxy, name: edge}}";
    let gateway = GATEWAY.replace("  listeners:", &format!("{parameters}\n{fields}\n  listeners:"));
    format!(
        "{gateway}---
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: EnvoyProxy
metadata: {{name: edge, namespace: infra}}
spec: {{backendTLS: {{{backend_tls}}}}}"
    )
}

#[test]
fn gateway_replaces_only_the_client_certificate_of_its_envoy_proxy() {
    let authority = TestCa::new();
    let [own, shared] = ["own", "shared"].map(|name| secret("infra", name, &authority.certificate("edge.example.com")));
    let settings = "minVersion: '1.3', ecdhCurves: [X25519], clientCertificateRef: {name: shared}";
    for (backend, certificates, is_usable) in [
        ("{}", "[{name: infra/shared}]", true),
        ("{clientCertificateRef: {name: own}}", "[{name: infra/own}]", true),
        ("{clientCertificateRef: {name: missing}}", "null", false),
        ("{clientCertificateRef: {kind: ConfigMap, name: own}}", "null", false),
    ] {
        let gateway = gateway_with_backend_tls(&format!("  tls: {{backend: {backend}}}"), settings);
        let pipeline = Pipeline::new(&[&gateway, &own, &shared, OBJECTS, &http_route("checkout", TO_PORT_B)]);
        let wanted = format!(
            "transportSocketMatches:
- transportSocket:
    typedConfig:
      commonTlsContext:
        tlsParams: {{tlsMinimumProtocolVersion: TLSv1_3, ecdhCurves: [X25519]}}
        tlsCertificateSdsSecretConfigs: {certificates}"
        );
        pipeline
            .proxy("infra/edge")
            .expect_cluster("httproute/shop/checkout/rule/0", &wanted);
        let report = pipeline.explain("Gateway", "infra", "edge").to_string();
        assert_eq!(report.contains("EGX-2106"), !is_usable, "{backend}: {report}");
    }
}

#[test]
fn younger_policy_is_conflicted_below_a_policy_on_the_port_and_if_it_names_the_port_by_number() {
    let policy = |name: &str, section: &str| {
        format!(
            "apiVersion: gateway.networking.k8s.io/v1
kind: BackendTLSPolicy
metadata: {{name: {name}, namespace: shop}}
spec:
  targetRefs: [{{group: '', kind: Service, name: cart{section}}}]
  validation: {{hostname: {name}.example.com, wellKnownCACertificates: System}}"
        )
    };
    let pipeline = Pipeline::new(&[
        GATEWAY,
        OBJECTS,
        &policy("number", ", sectionName: '2'"),
        &policy("whole-a", ""),
        &policy("whole-b", ""),
        &http_route("checkout", TO_PORT_B),
    ]);
    let conflicted = "ancestors: [{conditions: [{type: Accepted, status: 'False', reason: Conflicted}]}]";
    for (loser, winner) in [("shop/number", "shop/cart"), ("shop/whole-b", "shop/whole-a")] {
        pipeline.expect_status("BackendTLSPolicy", loser, conflicted);
        let status = pipeline.status("BackendTLSPolicy", loser).to_string();
        assert!(status.contains(&format!("{winner} is older")), "{status}");
    }
    let accepted = "ancestors: [{conditions: [{type: ResolvedRefs}, {type: Accepted, status: 'True'}]}]";
    pipeline.expect_status("BackendTLSPolicy", "shop/cart", accepted);
}

#[test]
fn udp_route_is_served_although_the_client_certificate_for_its_backend_is_missing() {
    let gateway = gateway_with_backend_tls("", "clientCertificateRef: {name: missing}").replace("HTTP,", "UDP,");
    let objects = "apiVersion: gateway.envoyproxy.io/v1alpha1
kind: Backend
metadata: {name: dns, namespace: shop}
spec: {endpoints: [{ip: {address: 10.0.0.1, port: 53}}], tls: {insecureSkipVerify: true}}
---
apiVersion: gateway.networking.k8s.io/v1
kind: UDPRoute
metadata: {name: dns, namespace: shop}
spec:
  parentRefs: [{name: edge, namespace: infra}]
  rules: [{backendRefs: [{group: gateway.envoyproxy.io, kind: Backend, name: dns, port: 53}]}]";
    let proxy = proxy_config_for(&[&gateway, objects]);
    assert_eq!(proxy.endpoints("udproute/shop/dns/rule/-1"), ["10.0.0.1:53"]);
}
