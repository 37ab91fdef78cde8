//! What `analyze` reports about OIDC paths.

use gateway_pipeline_tests::policies::OIDC_SECRETS;
use gateway_pipeline_tests::samples::upstream_fixes::{ON_ROUTE, TO_CART, object};
use gateway_tests::manifests::{GATEWAY, file, http_route, service};

use crate::features::offline::plugin_output;

#[test]
fn analyze_warns_about_oidc_paths_that_envoy_does_not_match_as_written() {
    let endpoints =
        "authorizationEndpoint: 'https://id.example.com/auth', tokenEndpoint: 'https://id.example.com/token'";
    let login = format!(
        "clientID: shop, clientSecret: {{name: client}}, provider: {{issuer: 'https://id.example.com', {endpoints}}}"
    );
    let cart = service("shop", "cart", &[("10.0.0.1", 8080)]);
    let route = http_route("checkout", TO_CART);
    for (setting, warning) in [
        (
            "logoutPath: '/out?all=1'",
            Some("every request for /out ends the session"),
        ),
        ("logoutPath: '/?logout'", Some("users can't log out")),
        ("logoutPath: out", Some("users can't log out")),
        (
            "redirectURL: 'https://a.example.com/%REQ(x-tenant)%/back'",
            Some("logins fail"),
        ),
        (
            "logoutPath: /out, redirectURL: 'https://a.example.com/back?tenant=%REQ(x-tenant)%'",
            None,
        ),
    ] {
        let policy = object(
            "SecurityPolicy",
            "shop/own",
            &format!("{ON_ROUTE}, oidc: {{{login}, {setting}}}"),
        );
        let (_, output) = plugin_output(
            &["analyze", "-o", "json"],
            &file(&[GATEWAY, OIDC_SECRETS, &cart, &route, &policy]),
        );
        assert_eq!(output.contains("EGX-2278"), warning.is_some(), "{setting}: {output}");
        assert!(output.contains(warning.unwrap_or_default()), "{setting}: {output}");
    }
}
