//! What `analyze` reports about SecurityPolicies.

use gateway_pipeline_tests::samples::security_policy::{ISSUER, OPEN, V1_9, manifests, oidc};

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
