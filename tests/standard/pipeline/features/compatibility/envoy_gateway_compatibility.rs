//! Input that Envoy Gateway's users have, and the statuses and messages that they expect.

use gateway_pipeline_tests::manifests::{GATEWAY, file, http_route, service};
use gateway_pipeline_tests::translated::translated;

/// The Gateway with the EnvoyProxy `infra/edge` as its parameters.
fn with_parameters() -> String {
    let reference = "  infrastructure: {parametersRef: {group: gateway.envoyproxy.io, kind: EnvoyProxy, name: edge}}";
    GATEWAY.replace("  listeners:", &format!("{reference}\n  listeners:"))
}

fn object(kind: &str, namespace: &str, spec: &str) -> String {
    format!(
        "{{apiVersion: gateway.envoyproxy.io/v1alpha1, kind: {kind}, metadata: {{name: edge, namespace: {namespace}}}, spec: {{{spec}}}}}"
    )
}

#[test]
fn a_bootstrap_that_is_not_yaml_makes_the_parameters_invalid() {
    for kind in ["Merge", "Replace"] {
        let proxy = object(
            "EnvoyProxy",
            "infra",
            &format!("bootstrap: {{type: {kind}, value: \"a: 'b\"}}"),
        );
        let translated = translated(&file(&[&with_parameters(), &proxy]));
        for kind in ["Gateway", "EnvoyProxy"] {
            let problems = translated.problems(kind, "edge");
            assert!(
                problems.contains("Accepted=False InvalidParameters") && problems.contains("YAML"),
                "{problems}"
            );
        }
    }
}

#[test]
fn a_gateway_without_its_envoy_proxy_has_no_programmed_listener() {
    let translated = translated(&with_parameters());
    assert!(translated.problems("Gateway", "edge").contains("InvalidParameters"));
    assert!(
        !translated.document["status"].to_string().contains("attachedRoutes"),
        "{}",
        translated.document["status"]
    );
}

#[test]
fn access_log_text_format_works_without_a_type() {
    let log = "telemetry: {accessLog: {settings: [{format: {text: MINE}, sinks: [{type: File, file: {path: /dev/stdout}}]}]}}";
    let translated = translated(&file(&[&with_parameters(), &object("EnvoyProxy", "infra", log)]));
    assert!(
        translated.document["xds"].to_string().contains("MINE"),
        "{}",
        translated.errors
    );
}

#[test]
fn rule_only_route_filter_on_a_backend_ref_is_rejected() {
    let filter =
        "{type: ExtensionRef, extensionRef: {group: gateway.envoyproxy.io, kind: HTTPRouteFilter, name: edge}}";
    let route = http_route(
        "a",
        &format!("  rules: [{{backendRefs: [{{name: cart, port: 80, filters: [{filter}]}}]}}]"),
    );
    for spec in [
        "directResponse: {statusCode: 403}",
        "urlRewrite: {hostname: {type: Header, header: x-to}}",
    ] {
        let cart = service("shop", "cart", &[("10.0.0.1", 80)]);
        let translated = translated(&file(&[
            GATEWAY,
            &cart,
            &route,
            &object("HTTPRouteFilter", "shop", spec),
        ]));
        let problems = translated.problems("HTTPRoute", "a");
        assert!(
            problems.contains("ResolvedRefs=False") && problems.contains("one backendRef"),
            "{spec}: {problems}"
        );
    }
}

#[test]
fn a_udp_route_hashes_by_the_clients_address() {
    let route = "{apiVersion: gateway.networking.k8s.io/v1, kind: UDPRoute, metadata: {name: dns, namespace: shop}, \
                 spec: {parentRefs: [{name: edge, namespace: infra}], rules: [{backendRefs: [{name: cart, port: 80}]}]}}";
    let hashed = "targetRefs: [{group: gateway.networking.k8s.io, kind: UDPRoute, name: dns}], \
                  loadBalancer: {type: ConsistentHash, consistentHash: {type: SourceIP}}";
    let documents = [
        GATEWAY.replace("protocol: HTTP", "protocol: UDP"),
        service("shop", "cart", &[("10.0.0.1", 53)]).replace("TCP", "UDP"),
        route.to_owned(),
        object("BackendTrafficPolicy", "shop", hashed),
    ];
    let translated = translated(&file(&documents.each_ref().map(String::as_str)));
    assert!(
        translated.document["xds"]
            .to_string()
            .contains(r#""hashPolicies":[{"sourceIp":true}]"#),
        "{}",
        translated.errors
    );
}
