//! Fields from another version of the API, as a cluster with other CRDs stores them.

use gateway_api::kinds::ObjectKind;
use gateway_pipeline_tests::manifests::{GATEWAY, file, http_route, service};
use gateway_pipeline_tests::samples::unknown_fields::{FILTERS, TO_CART, home, objects, stored};
use gateway_pipeline_tests::translated::{TranslatedManifests, translated, translated_as_stored};
use gateway_resources::decode;
use serde_json::json;

#[test]
fn the_routability_of_an_address_fails_closed_unless_it_is_empty() {
    let gateway = |routability: &str| {
        GATEWAY.replace(
            "  listeners:",
            &format!("  addresses: [{{value: 10.0.0.9, routability: '{routability}'}}]\n  listeners:"),
        )
    };
    for made in [
        stored(&[&gateway("Cluster"), &home()]),
        translated(&objects(&[&gateway("Cluster"), &home()])),
    ] {
        assert_eq!(made.responses(), [Some(500)]);
        assert!(
            made.problems("Gateway", "edge")
                .contains("spec.addresses[0].routability: ")
        );
    }
    assert_eq!(stored(&[&gateway(""), &home()]).responses(), [None]);
}

#[test]
fn unknown_gateway_field_closes_its_sets_and_a_set_field_only_the_set() {
    let gateway = |field: &str| {
        GATEWAY.replace(
            "  listeners:",
            &format!("  {field}\n  allowedListeners: {{namespaces: {{from: All}}}}\n  listeners:"),
        )
    };
    let set = |field: &str| {
        format!(
            "apiVersion: gateway.networking.k8s.io/v1\nkind: ListenerSet\nmetadata: {{name: set, namespace: shop}}\n\
             spec: {{parentRef: {{name: edge, namespace: infra}}, listeners: [{{name: own, protocol: HTTP, port: 8081, {field}}}]}}"
        )
    };
    let on_set = home()
        .replace("name: home", "name: on-set")
        .replace("{name: edge, namespace: infra}", "{kind: ListenerSet, name: set}");
    let made = stored(&[&gateway("authentication: {required: true}"), &set(""), &home(), &on_set]);
    assert_eq!(made.responses(), [Some(500), Some(500)]);
    assert!(
        made.problems("ListenerSet", "set")
            .contains("Gateway infra/edge, spec.authentication: ")
    );
    let made = stored(&[&gateway(""), &set(FILTERS), &home(), &on_set]);
    assert_eq!(made.responses(), [None, Some(500)]);
    assert!(
        made.problems("ListenerSet", "set")
            .contains("ListenerSet shop/set, spec.listeners[0].filters: ")
    );
}

#[test]
fn unknown_rule_field_closes_the_rule_and_a_route_field_all_rules() {
    for kind in ["HTTPRoute", "GRPCRoute"] {
        let route = |of_route: &str, of_rule: &str| {
            let rules =
                format!("[{{{TO_CART}}}, {{matches: [{{headers: [{{name: a, value: b}}]}}], {TO_CART}, {of_rule}}}]");
            http_route("home", &format!("  {of_route}\n  rules: {rules}")).replace("HTTPRoute", kind)
        };
        let made = stored(&[GATEWAY, &route("", "authorization: {}")]);
        assert_eq!(made.responses(), [None, Some(500)], "{kind}");
        let problems = made.problems(kind, "home");
        assert!(
            problems.starts_with("PartiallyInvalid") && problems.contains("spec.rules[1].authorization: "),
            "{problems}"
        );
        let made = stored(&[GATEWAY, &route("authorization: {}", "")]);
        assert_eq!(made.responses(), [Some(500), Some(500)], "{kind}");
        assert!(
            made.problems(kind, "home")
                .starts_with("Accepted=False UnsupportedValue: spec.authorization: ")
        );
    }
}

#[test]
fn tcp_tls_and_udp_routes_with_unknown_fields_forward_nothing() {
    for (kind, protocol) in [
        ("TCPRoute", "TCP"),
        ("TLSRoute", "TLS, hostname: a.example.com, tls: {mode: Passthrough}"),
        ("UDPRoute", "UDP"),
    ] {
        let made = |of_listener: &str, of_rule: &str| {
            let gateway = GATEWAY.replace("protocol: HTTP", &format!("{of_listener}protocol: {protocol}"));
            let route = http_route("home", &format!("  rules: [{{{of_rule}{TO_CART}}}]")).replace("HTTPRoute", kind);
            let cart = service("shop", "cart", &[("10.0.0.1", 8080)])
                .replace("TCP", if kind == "UDPRoute" { "UDP" } else { "TCP" });
            translated_as_stored(&file(&[&gateway, &route, &cart]))
        };
        let forwards = |made: &TranslatedManifests| json!(made.xds("endpoints")).to_string().contains("10.0.0.1");
        assert!(forwards(&made("", "")), "{kind}");
        assert!(!forwards(&made("clients: {}, ", "")), "{kind}");
        let closed = made("", "clients: {}, ");
        assert!(!forwards(&closed), "{kind}");
        assert!(
            closed
                .problems(kind, "home")
                .starts_with("Accepted=False UnsupportedValue: spec.rules[0].clients: ")
        );
    }
}

#[test]
fn unknown_fields_of_filters_backends_and_grants_fail_closed() {
    let configuration =
        "apiVersion: gateway.envoyproxy.io/v1alpha1\nkind: EnvoyGateway\nextensionApis: {enableBackend: true}";
    let far = service("infra", "far", &[("10.0.0.2", 8080)]);
    let ours = |kind: &str, spec: &str| {
        format!(
            "apiVersion: gateway.envoyproxy.io/v1alpha1\nkind: {kind}\nmetadata: {{name: it, namespace: shop}}\nspec: {{FIELD{spec}}}"
        )
    };
    let grant = "apiVersion: gateway.networking.k8s.io/v1\nkind: ReferenceGrant\nmetadata: {name: it, namespace: infra}\n\
                 spec: {from: [{FIELDgroup: gateway.networking.k8s.io, kind: HTTPRoute, namespace: shop}], to: [{group: '', kind: Service}]}";
    let filter = format!(
        "filters: [{{type: ExtensionRef, extensionRef: {{group: gateway.envoyproxy.io, kind: HTTPRouteFilter, name: it}}}}], {TO_CART}"
    );
    for (object, rule, words) in [
        (
            ours("HTTPRouteFilter", "urlRewrite: {hostname: {type: Backend}}"),
            filter.as_str(),
            "HTTPRouteFilter shop/it, spec.newer: ",
        ),
        (
            ours("Backend", "endpoints: [{ip: {address: 10.0.0.3, port: 80}}]"),
            "backendRefs: [{group: gateway.envoyproxy.io, kind: Backend, name: it}]",
            "spec.newer: ",
        ),
        (
            grant.to_owned(),
            "backendRefs: [{name: far, namespace: infra, port: 80}]",
            "RefNotPermitted",
        ),
    ] {
        let route = http_route("home", &format!("  rules: [{{{rule}}}]"));
        let made = |field: &str| stored(&[configuration, GATEWAY, &far, &route, &object.replace("FIELD", field)]);
        assert_eq!(made("").responses(), [None], "{object}");
        let closed = made("newer: x, ");
        assert_eq!(closed.responses(), [Some(500)], "{object}");
        assert!(
            closed.problems("HTTPRoute", "home").contains(words),
            "{}",
            closed.problems("HTTPRoute", "home")
        );
    }
}

#[test]
fn unknown_fields_of_a_stored_object_survive_a_round_trip() {
    let listener = json!({"name": "http", "protocol": "HTTP", "port": 80, "filters": [{"type": "ExternalAuth"}]});
    let gateway =
        json!({"metadata": {"name": "edge", "newer": 1}, "spec": {"gatewayClassName": "eg", "listeners": [listener]}});
    let read = decode::object(ObjectKind::Gateway, &gateway).unwrap();
    assert_eq!(
        read.metadata().unknown_fields.all().collect::<Vec<_>>(),
        ["spec.listeners[0].filters"]
    );
    assert_eq!(
        decode::object(ObjectKind::Gateway, &read.manifest().unwrap()).unwrap(),
        read
    );
}
