//! `analyze` warns about the ways around a protection that Envoy can't close, and a preview notes a lost one.

use gateway_api::config::Config;
use gateway_pipeline as pipeline;
use gateway_pipeline_tests::checkout::{TO_CART, gateway_policy, route_policy};
use gateway_preview::access::{self, AccessEffect, Protection};
use gateway_resources::{Resources, decode};
use gateway_tests::certificates::{TestCa, secret};
use gateway_tests::manifests::{GATEWAY, file, http_route, service};

use crate::features::offline::plugin_output;

const BY_PATH_SPELLING: &str = "EGX-2224";
const ON_ANOTHER_PORT: &str = "EGX-2225";
const ALLOW_LIST: &str =
    "authorization: {defaultAction: Deny, rules: [{action: Allow, principal: {clientCIDRs: [198.51.100.0/24]}}]}";

/// What `analyze` prints, with single spaces, if the Route `checkout` has an allow list.
fn analyze(documents: &[&str]) -> String {
    let services = [
        service("shop", "cart", &[("10.0.0.1", 8080)]),
        service("shop", "stock", &[("10.0.0.2", 8080)]),
    ];
    let policy = route_policy("SecurityPolicy", ALLOW_LIST);
    let (_, output) = plugin_output(&["analyze"], &file(&[&services.join("---"), &policy, &file(documents)]));
    output.split_whitespace().collect::<Vec<_>>().join(" ")
}

fn route(name: &str, prefix: &str, action: &str) -> String {
    let rule = format!("matches: [{{path: {{value: {prefix}}}}}], {action}");
    http_route(name, &format!("  hostnames: [shop.example.com]\n  rules: [{{{rule}}}]"))
}

/// The Gateway with a second listener, and the Route `checkout` on the first and `open` on the second.
fn on_two_ports(open: &str) -> String {
    let second =
        "  listeners:\n  - {name: second, protocol: HTTP, port: 8081, allowedRoutes: {namespaces: {from: All}}}\n";
    let attach = |route: &str, section: &str| {
        route.replace(
            "namespace: infra}",
            &format!("namespace: infra, sectionName: {section}}}"),
        )
    };
    let protected = attach(&route("checkout", "/admin", TO_CART), "http");
    analyze(&[
        &GATEWAY.replace("  listeners:\n", second),
        &protected,
        &attach(open, "second"),
    ])
}

#[test]
fn protected_path_below_an_open_prefix_of_the_same_backend_gets_a_warning() {
    let report = analyze(&[
        GATEWAY,
        &route("checkout", "/admin", TO_CART),
        &route("open", "/", TO_CART),
    ]);
    assert!(
        report.contains(BY_PATH_SPELLING) && report.contains("/admin;x or /ADMIN"),
        "{report}"
    );
}

#[test]
fn protected_path_beside_another_backend_or_another_prefix_gets_no_warning() {
    for open in [
        route("open", "/", "backendRefs: [{name: stock, port: 80}]"),
        route("open", "/public", TO_CART),
    ] {
        let report = analyze(&[GATEWAY, &route("checkout", "/admin", TO_CART), &open]);
        assert!(report.contains("no findings"), "{report}");
    }
}

#[test]
fn open_prefix_on_a_listener_that_keeps_escaped_slashes_gets_a_warning() {
    let policy = gateway_policy("ClientTrafficPolicy", "path: {escapedSlashesAction: KeepUnchanged}");
    let report = analyze(&[
        GATEWAY,
        &policy,
        &route("checkout", "/admin", TO_CART),
        &route("open", "/public", TO_CART),
    ]);
    assert!(
        report.contains(BY_PATH_SPELLING) && report.contains("/public/..%2Fadmin"),
        "{report}"
    );
}

#[test]
fn protected_host_that_another_port_serves_openly_gets_a_warning() {
    let report = on_two_ports(&http_route("open", &format!("  rules: [{{{TO_CART}}}]")));
    assert!(
        report.contains(ON_ANOTHER_PORT) && report.contains("port 8081"),
        "{report}"
    );
}

#[test]
fn protected_host_that_another_port_redirects_or_serves_in_part_gets_no_warning() {
    let redirect = "filters: [{type: RequestRedirect, requestRedirect: {hostname: example.org}}]";
    for open in [route("open", "/", redirect), route("open", "/public", TO_CART)] {
        let report = on_two_ports(&open);
        assert!(report.contains("no findings"), "{report}");
    }
}

#[test]
fn change_from_any_client_certificate_to_an_optional_one_loses_a_protection() {
    let gateway = GATEWAY.replace(
        "protocol: HTTP,",
        "protocol: HTTPS, tls: {certificateRefs: [{name: web}]},",
    );
    let certificate = secret("infra", "web", &TestCa::new().certificate("shop.example.com"));
    let cart = service("shop", "cart", &[("10.0.0.1", 8080)]);
    let with_mode = |mode: &str| {
        let policy = gateway_policy(
            "ClientTrafficPolicy",
            &format!("tls: {{clientValidation: {{mode: {mode}}}}}"),
        );
        let manifests = file(&[&gateway, &certificate, &cart, &policy, &route("checkout", "/", TO_CART)]);
        let decoded = decode::applied("manifests", &manifests);
        assert_eq!(decoded.errors, []);
        let resources: Resources = decoded.objects.into_iter().map(|found| found.object).collect();
        pipeline::run(&resources, &Config::default(), &mut pipeline::Cache::default())
    };
    let lost = |before: &str, after: &str| -> Vec<Protection> {
        let mut changes = access::changes(&with_mode(before), &with_mode(after));
        changes.retain(|change| change.effect == AccessEffect::Unprotected);
        changes.into_iter().flat_map(|change| change.protections).collect()
    };
    assert_eq!(lost("RequireAny", "Request"), [Protection::ClientCertificate]);
    assert_eq!(lost("Request", "RequireAny"), []);
}
