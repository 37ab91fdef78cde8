//! What `analyze` and `diff` report if a policy overrides another one and removes one of its checks.

use gateway_pipeline_tests::samples::upstream_fixes::object;
use gateway_plugin_input::exit::Exit;
use gateway_tests::certificates::{TestCa, secret};
use gateway_tests::manifests::{GATEWAY, file, http_route, service};
use serde_json::json;

use crate::features::offline::plugin_output;
use crate::plugin::run_plugin_utf8;

/// The name of a policy, and its target.
type Place = (&'static str, &'static str);

const ON_GATEWAY: Place = ("infra/gateway", "kind: Gateway, name: edge");
const ON_LISTENER: Place = ("infra/listener", "kind: Gateway, name: edge, sectionName: http");
const ON_ROUTE: Place = ("shop/route", "kind: HTTPRoute, name: checkout");
const ON_RULE: Place = ("shop/rule", "kind: HTTPRoute, name: checkout, sectionName: all");

const MERGE: &str = "mergeType: StrategicMerge";
const CORS: &str = "cors: {allowOrigins: ['https://a.example.com']}";
const EVERYONE: &str = "authorization: {defaultAction: Allow}";
const LISTED: &str = "authorization: {rules: [{action: Allow, principal: {clientCIDRs: [192.0.2.0/24]}}]}";
const JWT: &str = "jwt: {providers: [{name: a, remoteJWKS: {uri: 'https://example.com/keys'}}]}";
const EXT_AUTH: &str = "extAuth: {http: {backendRefs: [{name: cart, port: 80}]}}";
const BASIC: &str = "basicAuth: {users: {name: users}}";
const LIMIT: &str = "rateLimit: {local: {rules: [{limit: {requests: 5, unit: Second}}]}}";
const TIMEOUT: &str = "timeout: {http: {requestTimeout: 5s}}";

fn with_policies(objects: &str, kind: &str, policies: &[(Place, &str)]) -> String {
    let mut manifests = objects.to_owned();
    for ((name, target), settings) in policies {
        let spec = format!("targetRefs: [{{group: gateway.networking.k8s.io, {target}}}], {settings}");
        manifests = file(&[&manifests, &object(kind, name, &spec)]);
    }
    manifests
}

fn shop(gateway: &str) -> String {
    let rules = "  rules: [{name: all, backendRefs: [{name: cart, port: 80}]}]";
    file(&[
        gateway,
        &service("shop", "cart", &[("10.0.0.1", 8080)]),
        &http_route("checkout", rules),
    ])
}

/// Asserts that the finding is there, with all of the `expected` texts, unless there are none.
#[track_caller]
fn assert_finding(manifests: &str, expected: &[&str]) {
    let (exit, output) = plugin_output(&["analyze", "-o", "json"], manifests);
    assert_ne!(exit, Exit::BadInput, "{output}");
    assert_eq!(output.contains("EGX-2229"), !expected.is_empty(), "{output}");
    for text in expected {
        assert!(output.contains(text), "{text}: {output}");
    }
}

#[track_caller]
fn check(kind: &str, policies: &[(Place, &str)], expected: &[&str]) {
    assert_finding(&with_policies(&shop(GATEWAY), kind, policies), expected);
}

#[test]
fn each_check_of_a_security_policy_is_a_finding_until_the_route_merges_it() {
    let merged = format!("{MERGE}, {CORS}");
    for (field, settings) in [
        ("jwt", JWT),
        ("extAuth", EXT_AUTH),
        ("basicAuth", BASIC),
        ("authorization", LISTED),
        ("csrf", "csrf: {}"),
        (
            "apiKeyAuth",
            "apiKeyAuth: {credentialRefs: [{name: keys}], extractFrom: [{headers: [x-key]}]}",
        ),
        (
            "oidc",
            "oidc: {provider: {issuer: 'https://example.com'}, clientID: a, clientSecret: {name: b}}",
        ),
    ] {
        let own = if field == "extAuth" { JWT } else { EXT_AUTH };
        let lost = format!("without that policy's `{field}`");
        let policies = [(ON_GATEWAY, settings), (ON_ROUTE, own)];
        check("SecurityPolicy", &policies, &[&lost, MERGE]);
        check("SecurityPolicy", &[(ON_GATEWAY, settings), (ON_ROUTE, &merged)], &[]);
    }
}

#[test]
fn lost_check_is_reported_at_the_level_that_drops_it_unless_that_is_an_exemption() {
    let merged = &*format!("{MERGE}, {CORS}");
    let public = &*format!("{CORS}, {EVERYONE}");
    type Policies<'p> = &'p [(Place, &'p str)];
    let cases: [(Policies<'_>, &[&str]); 12] = [
        (&[(ON_GATEWAY, LISTED), (ON_ROUTE, CORS)], &[MERGE, "to be public"]),
        (&[(ON_LISTENER, JWT), (ON_RULE, CORS)], &[MERGE]),
        (&[(ON_GATEWAY, JWT), (ON_LISTENER, LISTED)], &["copy `jwt`"]),
        (
            &[(ON_GATEWAY, JWT), (ON_LISTENER, CORS), (ON_ROUTE, merged)],
            &["infra/listener overrides SecurityPolicy infra/gateway", "copy `jwt`"],
        ),
        (&[(ON_ROUTE, JWT), (ON_RULE, EXT_AUTH)], &["copy `jwt`"]),
        (
            &[(ON_GATEWAY, LISTED), (ON_ROUTE, JWT), (ON_RULE, merged)],
            &["shop/rule overrides SecurityPolicy shop/route", "copy `jwt`"],
        ),
        (&[(ON_GATEWAY, JWT), (ON_ROUTE, BASIC)], &["extractFrom"]),
        (&[(ON_GATEWAY, LISTED), (ON_ROUTE, "")], &[]),
        (&[(ON_GATEWAY, JWT), (ON_ROUTE, public)], &[]),
        (&[(ON_GATEWAY, LISTED), (ON_LISTENER, ""), (ON_ROUTE, CORS)], &[]),
        (&[(ON_GATEWAY, public), (ON_ROUTE, CORS)], &[]),
        (
            &[(ON_GATEWAY, JWT), (ON_ROUTE, "authorization: {defaultAction: Deny}")],
            &[],
        ),
    ];
    for (policies, expected) in cases {
        check("SecurityPolicy", policies, expected);
    }
}

#[test]
fn weaker_or_replaced_part_is_a_finding_and_another_value_is_not() {
    let by_header = LISTED.replace("clientCIDRs: [192.0.2.0/24]", "headers: [{name: x-team, values: [a]}]");
    let denied = LISTED.replace("rules: [{action: Allow", "defaultAction: Allow, rules: [{action: Deny");
    let limit_by_user = LIMIT.replace(
        "[{limit",
        "[{clientSelectors: [{headers: [{name: x-user, value: a}]}], limit",
    );
    let lua = |name: &str| format!("lua: [{{type: Inline, inline: 'function envoy_on_request({name}) end'}}]");
    let processor = "extProc: [{backendRefs: [{name: cart, port: 80}]}]";

    let security: [(&str, String, &[&str]); 5] = [
        (LISTED, format!("{MERGE}, {by_header}"), &["despite", "clientCIDRs"]),
        (
            &denied,
            denied.replace("192.0.2", "10.0.0"),
            &["authorization.rules[0]"],
        ),
        (JWT, JWT.replace("jwt: {", "jwt: {optional: true, "), &["jwt.optional"]),
        (JWT, JWT.replace("/keys", "/other"), &[]),
        (LISTED, LISTED.replace("192.0.2", "10.0.0"), &[]),
    ];
    let traffic: [(&str, String, &[&str]); 5] = [
        (LIMIT, TIMEOUT.to_owned(), &["`rateLimit.local`", MERGE]),
        (
            LIMIT,
            format!("mergeType: JSONMerge, {limit_by_user}"),
            &["`rateLimit.local.rules[0]`", MERGE],
        ),
        (LIMIT, format!("{MERGE}, {limit_by_user}"), &[]),
        (LIMIT, LIMIT.replace('5', "50"), &[]),
        (TIMEOUT, LIMIT.to_owned(), &[]),
    ];
    let extensions: [(&str, String, &[&str]); 3] = [
        (&lua("a"), processor.to_owned(), &["`lua`", MERGE]),
        (&lua("a"), format!("{MERGE}, {}", lua("b")), &["copy `lua[0]`"]),
        (&lua("a"), format!("{MERGE}, {processor}"), &[]),
    ];
    for (kind, cases) in [
        ("SecurityPolicy", security.as_slice()),
        ("BackendTrafficPolicy", traffic.as_slice()),
        ("EnvoyExtensionPolicy", extensions.as_slice()),
    ] {
        for (inherited, own, expected) in cases {
            check(kind, &[(ON_GATEWAY, inherited), (ON_ROUTE, own)], expected);
        }
    }
}

#[test]
fn lost_client_validation_is_a_finding_unless_the_listener_keeps_that_of_the_owner() {
    const TLS: &str = "protocol: HTTPS, tls: {certificateRefs: [{name: web}]},";
    const MUTUAL: &str = "tls: {clientValidation: {caCertificateRefs: [{kind: ConfigMap, name: ca}]}}";
    const OTHER: &str = "path: {disableMergeSlashes: true}";
    let ca = TestCa::new();
    let gateway = GATEWAY.replace("protocol: HTTP,", TLS).replace(
        "  listeners:",
        "  allowedListeners: {namespaces: {from: All}}\n  listeners:",
    );
    let ca_map = json!({
        "apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "ca", "namespace": "infra"},
        "data": {"ca.crt": ca.ca_pem()},
    });
    let mut objects = file(&[&shop(&gateway), &ca_map.to_string()]);
    for (namespace, port) in [("infra", 8443), ("shop", 9443)] {
        let set = format!(
            "{{apiVersion: gateway.networking.k8s.io/v1, kind: ListenerSet, metadata: {{name: more, namespace: {namespace}}}, \
             spec: {{parentRef: {{name: edge, namespace: infra}}, listeners: [{{name: more, {TLS} port: {port}}}]}}}}"
        );
        let certificate = secret(namespace, "web", &ca.certificate("shop.example.com"));
        objects = file(&[&objects, &set, &certificate]);
    }

    let optional = MUTUAL.replace("{caCert", "{mode: VerifyIfGiven, caCert");
    let cases: [(Place, &str, &[&str]); 5] = [
        (ON_LISTENER, OTHER, &["copy `tls.clientValidation`"]),
        (ON_LISTENER, &optional, &["requirement of a client certificate"]),
        (ON_LISTENER, MUTUAL, &[]),
        (
            ("infra/set", "kind: ListenerSet, name: more"),
            OTHER,
            &["infra/set overrides"],
        ),
        (("shop/set", "kind: ListenerSet, name: more"), OTHER, &[]),
    ];
    for (place, own, expected) in cases {
        let policies = [(ON_GATEWAY, MUTUAL), (place, own)];
        assert_finding(&with_policies(&objects, "ClientTrafficPolicy", &policies), expected);
    }
}

#[test]
fn diff_marks_a_request_that_loses_a_check_and_fails_only_on_warnings() {
    let old = tempfile::tempdir().unwrap();
    let new = tempfile::tempdir().unwrap();
    let merged = format!("{MERGE}, {TIMEOUT}");
    for (kind, inherited, own, loses_check) in [
        ("SecurityPolicy", JWT, EXT_AUTH, true),
        ("BackendTrafficPolicy", LIMIT, TIMEOUT, true),
        ("BackendTrafficPolicy", LIMIT, merged.as_str(), false),
    ] {
        let before = with_policies(&shop(GATEWAY), kind, &[(ON_GATEWAY, inherited)]);
        let after = with_policies(&before, kind, &[(ON_ROUTE, own)]);
        std::fs::write(old.path().join("all.yaml"), before).unwrap();
        std::fs::write(new.path().join("all.yaml"), after).unwrap();
        let words = [
            "diff",
            new.path().to_str().unwrap(),
            "--against",
            old.path().to_str().unwrap(),
        ];
        let (exit, output, errors) = run_plugin_utf8(&words, std::io::empty());
        assert_eq!(exit, Exit::Success, "{output}{errors}");
        assert_eq!(output.contains("EGX-2229"), loses_check, "{output}");
        assert_eq!(output.contains("‼ GET"), loses_check, "{output}");
        assert!(!loses_check || !output.contains("✓ GET"), "{output}");
    }
}
