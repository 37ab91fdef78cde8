//! What `analyze` reports about SecurityPolicies.

use gateway_pipeline_tests::samples::security_policy::{ISSUER, OPEN, V1_9, manifests, oidc};
use gateway_pipeline_tests::samples::upstream_fixes::object;
use gateway_tests::manifests::{GATEWAY, file, http_route, service};

use crate::features::offline::plugin_output;

#[test]
fn http_issuer_and_ineffective_logout_redirect_are_findings() {
    let plain = oidc("logoutPath: /out").replace(ISSUER, "issuer: 'http://login.example.com'");
    for (own, expected) in [
        (oidc("logoutPath: /out"), [false, false]),
        (plain, [true, false]),
        (
            oidc("postLogoutRedirect: {uri: 'https://shop.example.com/'}"),
            [false, true],
        ),
    ] {
        let (_, output) = plugin_output(&["analyze", "-o", "json"], &manifests(V1_9, "1.40.2", OPEN, &own));
        assert_eq!(
            ["EGX-2276", "EGX-2277"].map(|code| output.contains(code)),
            expected,
            "{output}"
        );
    }
}

#[test]
fn policy_with_only_cors_is_a_finding_if_it_displaces_access_control() {
    const CORS: &str = "cors: {allowOrigins: ['https://a.example.com']}";
    const MERGED: &str = "mergeType: StrategicMerge, cors: {allowOrigins: ['https://a.example.com']}";
    const PUBLIC: &str = "cors: {allowOrigins: ['https://a.example.com']}, authorization: {defaultAction: Allow}";
    const LISTED: &str = "authorization: {rules: [{action: Allow, principal: {clientCIDRs: [192.0.2.0/24]}}]}";
    const JWT: &str = "jwt: {providers: [{name: a, remoteJWKS: {uri: 'https://example.com/keys'}}]}";
    let gateway = ("infra/gateway", "kind: Gateway, name: edge");
    let listener = ("infra/listener", "kind: Gateway, name: edge, sectionName: http");
    let route = ("shop/route", "kind: HTTPRoute, name: checkout");
    let rule = ("shop/rule", "kind: HTTPRoute, name: checkout, sectionName: all");

    for (policies, fix) in [
        (vec![(gateway, LISTED), (route, CORS)], Some("StrategicMerge")),
        (vec![(listener, JWT), (rule, CORS)], Some("StrategicMerge")),
        (vec![(gateway, JWT), (listener, CORS)], Some("copy `jwt`")),
        (
            vec![(gateway, JWT), (listener, CORS), (route, MERGED)],
            Some("copy `jwt`"),
        ),
        (vec![(route, JWT), (rule, CORS)], Some("copy `jwt`")),
        (
            vec![(gateway, LISTED), (route, JWT), (rule, MERGED)],
            Some("copy `jwt`"),
        ),
        (vec![(gateway, LISTED), (route, MERGED)], None),
        (vec![(gateway, LISTED), (route, "")], None),
        (vec![(gateway, LISTED), (route, PUBLIC)], None),
        (vec![(gateway, LISTED), (listener, ""), (route, CORS)], None),
        (vec![(gateway, PUBLIC), (route, CORS)], None),
    ] {
        let mut manifests = file(&[
            GATEWAY,
            &service("shop", "cart", &[("10.0.0.1", 8080)]),
            &http_route(
                "checkout",
                "  rules: [{name: all, backendRefs: [{name: cart, port: 80}]}]",
            ),
        ]);
        for ((name, target), settings) in &policies {
            let spec = format!("targetRefs: [{{group: gateway.networking.k8s.io, {target}}}], {settings}");
            manifests = file(&[&manifests, &object("SecurityPolicy", name, &spec)]);
        }
        let (_, output) = plugin_output(&["analyze", "-o", "json"], &manifests);
        assert_eq!(output.contains("EGX-2229"), fix.is_some(), "{policies:?}: {output}");
        assert!(output.contains(fix.unwrap_or_default()), "{policies:?}: {output}");
    }
}
