//! SecurityPolicy: what `behavior` and the Envoy version change, and which values make it invalid.

use gateway_pipeline_tests::manifests::{GATEWAY, file, service};
use gateway_pipeline_tests::policies::JWKS;
use gateway_pipeline_tests::samples::security_policy::{ISSUER, OPEN, V1_9, manifests, oidc};
use gateway_pipeline_tests::translated::{TranslatedManifests, translated};

const V1_10: &str = "behavior: v1.10";

fn translate_policies(configuration: &str, above: &str, own: &str) -> TranslatedManifests {
    translated(&manifests(configuration, "1.40.2", above, own))
}

fn jwt(more: &str) -> String {
    format!("jwt: {{providers: [{{name: login, localJWKS: {{type: Inline, inline: '{JWKS}'}}, {more}}}]}}")
}

/// Allows every request except those with a scope from this provider.
fn denying(provider: &str) -> String {
    format!(
        "authorization: {{defaultAction: Allow, rules: [{{action: Deny, principal: {{jwt: {{provider: {provider}, scopes: [guest]}}}}}}]}}"
    )
}

#[test]
fn authorization_may_use_a_merged_parents_jwt_provider_else_fails_closed() {
    let merged = format!("mergeType: StrategicMerge, {}", denying("login"));
    let inherited = translate_policies(V1_9, &jwt(ISSUER), &merged);
    assert_eq!(
        (inherited.problems("SecurityPolicy", "own"), inherited.responses()),
        (String::new(), vec![None])
    );
    for (above, own) in [(OPEN.to_owned(), merged), (jwt(ISSUER), denying("login"))] {
        let without = translate_policies(V1_9, &above, &own);
        let problems = without.problems("SecurityPolicy", "own");
        assert!(
            problems.contains("rules[0].principal.jwt.provider: there is no JWT provider login"),
            "{problems}"
        );
        assert_eq!(without.responses(), [Some(500)]);
    }
}

#[test]
fn misspelled_jwt_provider_in_a_rule_fails_closed_since_1_10() {
    let own = format!("{}, {}", jwt(ISSUER), denying("logon"));
    assert_eq!(
        [V1_9, V1_10].map(|behavior| translate_policies(behavior, OPEN, &own).responses()),
        [[None], [Some(500)]]
    );
}

#[test]
fn jwt_requirements_are_named_after_their_policies_since_1_10() {
    let merged = "mergeType: StrategicMerge, cors: {}";
    for (behavior, own, name) in [
        (V1_9, merged, "login_"),
        (V1_10, merged, "shop/own+infra/above\""),
        (V1_10, jwt(ISSUER).as_str(), "shop/own\""),
    ] {
        let xds = translate_policies(behavior, &jwt(ISSUER), own).document["xds"].to_string();
        for key in ["\"requirementName\":\"", "\"requirementMap\":{\""] {
            assert!(xds.contains(&format!("{key}{name}")), "{key}{name}: {xds}");
        }
    }
}

#[test]
fn a_merged_policy_has_one_ancestor_for_each_parent_since_1_10() {
    for (behavior, count) in [(V1_9, 2), (V1_10, 1)] {
        let translated = translate_policies(behavior, OPEN, "mergeType: StrategicMerge, cors: {}");
        let own = translated.document["status"]
            .as_array()
            .unwrap()
            .iter()
            .find(|object| object["metadata"]["name"] == "own");
        let ancestors = &own.unwrap()["status"]["ancestors"];
        assert_eq!(ancestors.as_array().unwrap().len(), count, "{ancestors}");
        assert!(
            ["\"Accepted\"", "\"Merged\""]
                .iter()
                .all(|condition| ancestors.to_string().contains(condition)),
            "{ancestors}"
        );
    }
}

#[test]
fn oidc_cookie_chunking_is_on_with_envoy_1_40_unless_disabled() {
    let enabled = "runtimeFlags: {enabled: [OIDCTokenCookieChunking]}";
    let disabled = "behavior: v1.10\nruntimeFlags: {disabled: [OIDCTokenCookieChunking]}";
    for (configuration, envoy, chunks) in [
        (V1_9, "1.40.2", true),
        (V1_9, "1.39.6", false),
        (V1_10, "1.40.2", true),
        (enabled, "1.40.2", true),
        (disabled, "1.40.2", false),
        (V1_10, "1.39.6", false),
        (enabled, "1.39.6", false),
    ] {
        let translated = translated(&manifests(configuration, envoy, OPEN, &oidc("logoutPath: /out")));
        assert_eq!(translated.responses(), [None], "{configuration} {envoy}");
        assert_eq!(
            translated.document["xds"].to_string().contains("tokenCookieChunking"),
            chunks,
            "{configuration} {envoy}"
        );
    }
}

#[test]
fn invalid_security_policy_value_fails_closed_and_is_reported() {
    for (own, problem) in [
        (
            "cors: {allowOriginRegexes: ['https://a', 'https://(']}".to_owned(),
            "allowOriginRegexes[1]: \"https://(\" is not a valid",
        ),
        (
            "cors: {allowOriginRegexes: ['[^.]+']}".to_owned(),
            "would allow every origin",
        ),
        (
            jwt("claimToHeaders: [{header: x-team, claimPath: [a.b]}]"),
            "claimPath: needs Envoy 1.40",
        ),
        (
            oidc("cookieNames: {idToken: same, oauthHmac: same}"),
            "idToken and oauthHmac both have the name",
        ),
        (
            oidc("cookieNames: {suffix: a, oauthNonce: IdToken-a}"),
            "idToken and oauthNonce both have the name",
        ),
        (
            oidc("cookieNames: {codeVerifier: 'a;b'}"),
            "spec.oidc.cookieNames.codeVerifier",
        ),
        (
            oidc("codeVerifierTTL: 0s"),
            "spec.oidc.codeVerifierTTL: must be at least 1s",
        ),
        (
            oidc("postLogoutRedirect: {uri: /goodbye}"),
            "spec.oidc.postLogoutRedirect.uri",
        ),
    ] {
        let translated = translated(&manifests(V1_9, "1.39.6", OPEN, &own));
        let problems = translated.problems("SecurityPolicy", "own");
        assert!(problems.contains(problem), "{own}: {problems}");
        assert_eq!(translated.responses(), [Some(500)], "{own}");
    }
}

#[test]
fn http_authentication_on_one_tcp_or_udp_listener_fails_closed() {
    for (protocol, kind) in [("TCP", "TCPRoute"), ("UDP", "UDPRoute")] {
        let with_policy = |section: &str| {
            let gateway = GATEWAY.replace(
                "  listeners:",
                &format!("  listeners:\n  - {{name: raw, protocol: {protocol}, port: 9000}}"),
            );
            let route = format!(
                "apiVersion: gateway.networking.k8s.io/v1\nkind: {kind}\nmetadata: {{name: raw, namespace: infra}}\n\
                 spec: {{parentRefs: [{{name: edge}}], rules: [{{backendRefs: [{{name: store, port: 80}}]}}]}}"
            );
            let policy = format!(
                "apiVersion: gateway.envoyproxy.io/v1alpha1\nkind: SecurityPolicy\nmetadata: {{name: login, namespace: infra}}\n\
                 spec: {{targetRefs: [{{group: gateway.networking.k8s.io, kind: Gateway, name: edge, {section}}}], {}}}",
                jwt(ISSUER)
            );
            let store = service("infra", "store", &[("10.0.0.1", 8080)]).replace("TCP", protocol);
            let made = translated(&file(&[&gateway, &route, &store, &policy]));
            let forwards = made
                .xds("endpoints")
                .iter()
                .any(|assignment| assignment.to_string().contains("10.0.0.1"));
            (forwards, made.problems("SecurityPolicy", "login"))
        };
        // A policy on the whole Gateway is for its HTTP listeners.
        assert_eq!(with_policy(""), (true, String::new()), "{protocol}");
        let (forwards, problems) = with_policy("sectionName: raw");
        assert!(
            !forwards && problems.contains("applies only to HTTP requests"),
            "{protocol}: {problems}"
        );
    }
}

#[test]
fn oidc_requests_the_openid_scope_exactly_once() {
    for (scopes, expected) in [
        ("[email]", r#"["email","openid"]"#),
        ("[openid, email]", r#"["openid","email"]"#),
    ] {
        let xds = translate_policies(V1_9, OPEN, &oidc(&format!("scopes: {scopes}"))).document["xds"].to_string();
        assert!(xds.contains(&format!("\"authScopes\":{expected}")), "{scopes}: {xds}");
    }
}

#[test]
fn an_authorization_rule_keeps_its_name_in_xds() {
    let own = "authorization: {rules: [{name: office, action: Allow, principal: {clientCIDRs: [10.0.0.0/8]}}]}";
    let xds = translate_policies(V1_9, OPEN, own).document["xds"].to_string();
    assert!(xds.contains(r#""name":"office""#), "{xds}");
}

#[test]
fn a_merged_policy_keeps_its_parents_config_map_context_extension() {
    let ext_auth = |service: &str, more: &str| {
        format!("extAuth: {{grpc: {{backendRefs: [{{name: {service}, port: 80}}]}}, {more}}}")
    };
    let extension = "contextExtensions: [{name: zone, type: ValueRef, valueRef: {group: '', kind: ConfigMap, name: site, key: zone}}]";
    let own = format!("mergeType: StrategicMerge, {}", ext_auth("cart", ""));
    let translated = translated(&file(&[
        &manifests(V1_9, "1.40.2", &ext_auth("auth", extension), &own),
        &service("infra", "auth", &[("10.0.0.2", 8080)]),
        "{apiVersion: v1, kind: ConfigMap, metadata: {name: site, namespace: infra}, data: {zone: north}}",
    ]));
    assert_eq!(
        (translated.problems("SecurityPolicy", "own"), translated.responses()),
        (String::new(), vec![None])
    );
    let xds = translated.document["xds"].to_string();
    assert!(xds.contains(r#""zone":"north""#), "{xds}");
}
