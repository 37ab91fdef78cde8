//! Fields from another version of the API, as a cluster with other CRDs stores them.

use gateway_shared::api::kinds::ObjectKind;
use gateway_shared::resources::decode;
use gateway_tests::manifests::{GATEWAY, file, http_route, service};
use kubectl_gateway::exit::Exit;
use serde_json::json;

use crate::features::offline::{TranslatedManifests, plugin_output, translated};

const TO_CART: &str = "backendRefs: [{name: cart, port: 80}]";
const FILTERS: &str = "filters: {requests: [{type: ExtensionRef, extensionRef: {group: a.example, kind: A, name: a}}]}";

fn objects(documents: &[&str]) -> String {
    file(&[documents, &[&service("shop", "cart", &[("10.0.0.1", 8080)])]].concat())
}

fn stored(documents: &[&str]) -> TranslatedManifests {
    translated(&["--as-stored"], &objects(documents))
}

fn home() -> String {
    http_route("home", &format!("  rules: [{{{TO_CART}}}]"))
}

/// The Gateway with a second listener on the same port, for `admin.example.com`, that has `field`.
fn with_listener(field: &str) -> String {
    let admin = "name: admin, hostname: admin.example.com, protocol: HTTP, port: 8080, allowedRoutes: {namespaces: {from: All}}";
    GATEWAY.replace("  listeners:", &format!("  listeners:\n  - {{{admin}, {field}}}"))
}

#[test]
fn a_listener_with_an_unknown_field_keeps_its_hostname_and_fails_closed() {
    // The second is a hand-written file, in which only the fields that are known to restrict access do so.
    for made in
        [stored(&[&with_listener(FILTERS), &home()]), translated(&[], &objects(&[&with_listener(FILTERS), &home()]))]
    {
        // The 421 is for the closed host with a trailing dot.
        assert_eq!(made.responses(), [None, Some(500), Some(421)]);
        let problems = made.problems("Gateway", "edge");
        assert!(problems.contains("UnsupportedValue: Gateway infra/edge, spec.listeners[0].filters: "), "{problems}");
    }
    for subject in [["httproute/home", "shop"], ["gateway/edge", "infra"]] {
        let words = ["explain", subject[0], "-n", subject[1], "--as-stored"];
        let (exit, text) = plugin_output(&words, &objects(&[&with_listener(FILTERS), &home()]));
        assert!(exit == Exit::Problem && text.contains("EGX-2207"), "{text}");
    }
    assert_eq!(stored(&[&with_listener("allowedClients: []"), &home()]).responses(), [None, Some(500), Some(421)]);
    assert_eq!(stored(&[&with_listener("filters: []"), &home()]).responses(), [None, None]);
    assert_eq!(translated(&[], &objects(&[&with_listener("typo: 1"), &home()])).responses(), [None, None]);
}

#[test]
fn the_routability_of_an_address_fails_closed_unless_it_is_empty() {
    let gateway = |routability: &str| {
        GATEWAY.replace(
            "  listeners:",
            &format!("  addresses: [{{value: 10.0.0.9, routability: '{routability}'}}]\n  listeners:"),
        )
    };
    for made in [stored(&[&gateway("Cluster"), &home()]), translated(&[], &objects(&[&gateway("Cluster"), &home()]))] {
        assert_eq!(made.responses(), [Some(500)]);
        assert!(made.problems("Gateway", "edge").contains("spec.addresses[0].routability: "));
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
    assert!(made.problems("ListenerSet", "set").contains("Gateway infra/edge, spec.authentication: "));
    let made = stored(&[&gateway(""), &set(FILTERS), &home(), &on_set]);
    assert_eq!(made.responses(), [None, Some(500)]);
    assert!(made.problems("ListenerSet", "set").contains("ListenerSet shop/set, spec.listeners[0].filters: "));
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
        assert!(made.problems(kind, "home").starts_with("Accepted=False UnsupportedValue: spec.authorization: "));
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
            translated(&["--as-stored"], &file(&[&gateway, &route, &cart]))
        };
        let forwards = |made: &TranslatedManifests| json!(made.xds("endpoints")).to_string().contains("10.0.0.1");
        assert!(forwards(&made("", "")), "{kind}");
        assert!(!forwards(&made("clients: {}, ", "")), "{kind}");
        let closed = made("", "clients: {}, ");
        assert!(!forwards(&closed), "{kind}");
        assert!(closed.problems(kind, "home").starts_with("Accepted=False UnsupportedValue: spec.rules[0].clients: "));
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
        (grant.to_owned(), "backendRefs: [{name: far, namespace: infra, port: 80}]", "RefNotPermitted"),
    ] {
        let route = http_route("home", &format!("  rules: [{{{rule}}}]"));
        let made = |field: &str| stored(&[configuration, GATEWAY, &far, &route, &object.replace("FIELD", field)]);
        assert_eq!(made("").responses(), [None], "{object}");
        let closed = made("newer: x, ");
        assert_eq!(closed.responses(), [Some(500)], "{object}");
        assert!(closed.problems("HTTPRoute", "home").contains(words), "{}", closed.problems("HTTPRoute", "home"));
    }
}

#[test]
fn harmless_unknown_field_only_warns() {
    let route = http_route("home", &format!("  rules: [{{{TO_CART}, sessionPersistence: {{url: {{name: s}}}}}}]"));
    assert_eq!(stored(&[GATEWAY, &route]).responses(), [None]);
    let (exit, text) =
        plugin_output(&["explain", "httproute/home", "-n", "shop", "--as-stored"], &objects(&[GATEWAY, &route]));
    assert!(exit == Exit::Success && text.contains("spec.rules[0].sessionPersistence.url"), "{text}");
}

#[test]
fn unknown_fields_of_a_stored_object_survive_a_round_trip() {
    let listener = json!({"name": "http", "protocol": "HTTP", "port": 80, "filters": [{"type": "ExternalAuth"}]});
    let gateway =
        json!({"metadata": {"name": "edge", "newer": 1}, "spec": {"gatewayClassName": "eg", "listeners": [listener]}});
    let read = decode::object(ObjectKind::Gateway, &gateway).unwrap();
    assert_eq!(read.metadata().unknown_fields.all().collect::<Vec<_>>(), ["spec.listeners[0].filters"]);
    assert_eq!(decode::object(ObjectKind::Gateway, &read.manifest().unwrap()).unwrap(), read);
}

#[test]
fn use_default_gateways_is_reported_by_explain_and_analyze_as_having_no_effect() {
    let route = http_route("home", &format!("  useDefaultGateways: All\n  rules: [{{{TO_CART}}}]"));
    for arguments in [&["explain", "httproute/home", "-n", "shop"][..], &["analyze"]] {
        let (_, text) = plugin_output(arguments, &objects(&[GATEWAY, &route]));
        assert!(text.contains("EGX-2208") && text.contains("spec.useDefaultGateways has no effect"), "{text}");
    }
}
