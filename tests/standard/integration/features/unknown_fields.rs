//! What the commands report about unknown fields.

use gateway_pipeline_tests::samples::unknown_fields::{FILTERS, TO_CART, home, objects, stored};
use gateway_plugin_input::exit::Exit;
use gateway_tests::manifests::{GATEWAY, http_route};

use crate::features::offline::{plugin_output, translated};

/// The Gateway with a second listener on the same port, for `admin.example.com`, that has `field`.
fn with_listener(field: &str) -> String {
    let admin = "name: admin, hostname: admin.example.com, protocol: HTTP, port: 8080, allowedRoutes: {namespaces: {from: All}}";
    GATEWAY.replace("  listeners:", &format!("  listeners:\n  - {{{admin}, {field}}}"))
}

#[test]
fn a_listener_with_an_unknown_field_keeps_its_hostname_and_fails_closed() {
    // The second is a hand-written file, in which only the fields that are known to restrict access do so.
    for made in [
        stored(&[&with_listener(FILTERS), &home()]),
        translated(&[], &objects(&[&with_listener(FILTERS), &home()])),
    ] {
        // The 421 is for the closed host with a trailing dot.
        assert_eq!(made.responses(), [None, Some(500), Some(421)]);
        let problems = made.problems("Gateway", "edge");
        assert!(
            problems.contains("UnsupportedValue: Gateway infra/edge, spec.listeners[0].filters: "),
            "{problems}"
        );
    }
    for subject in [["httproute/home", "shop"], ["gateway/edge", "infra"]] {
        let words = ["explain", subject[0], "-n", subject[1], "--as-stored"];
        let (exit, text) = plugin_output(&words, &objects(&[&with_listener(FILTERS), &home()]));
        assert!(exit == Exit::Problem && text.contains("EGX-2207"), "{text}");
    }
    assert_eq!(
        stored(&[&with_listener("allowedClients: []"), &home()]).responses(),
        [None, Some(500), Some(421)]
    );
    assert_eq!(
        stored(&[&with_listener("filters: []"), &home()]).responses(),
        [None, None]
    );
    assert_eq!(
        translated(&[], &objects(&[&with_listener("typo: 1"), &home()])).responses(),
        [None, None]
    );
}

#[test]
fn harmless_unknown_field_only_warns() {
    let route = http_route(
        "home",
        &format!("  rules: [{{{TO_CART}, sessionPersistence: {{url: {{name: s}}}}}}]"),
    );
    assert_eq!(stored(&[GATEWAY, &route]).responses(), [None]);
    let (exit, text) = plugin_output(
        &["explain", "httproute/home", "-n", "shop", "--as-stored"],
        &objects(&[GATEWAY, &route]),
    );
    assert!(
        exit == Exit::Success && text.contains("spec.rules[0].sessionPersistence.url"),
        "{text}"
    );
}

#[test]
fn use_default_gateways_is_reported_by_explain_and_analyze_as_having_no_effect() {
    let route = http_route("home", &format!("  useDefaultGateways: All\n  rules: [{{{TO_CART}}}]"));
    for arguments in [&["explain", "httproute/home", "-n", "shop"][..], &["analyze"]] {
        let (_, text) = plugin_output(arguments, &objects(&[GATEWAY, &route]));
        assert!(
            text.contains("EGX-2208") && text.contains("spec.useDefaultGateways has no effect"),
            "{text}"
        );
    }
}
