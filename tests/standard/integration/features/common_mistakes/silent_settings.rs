//! Settings that Envoy accepts, and that then do nothing or something else.

use gateway_pipeline_tests::checkout::{TO_CART, checkout, gateway_policy, gateway_with_envoy_proxy, route_policy};
use gateway_tests::manifests::{GATEWAY, filter_ref, route_filter};

use super::{assert_finding, printed};

const SECRET: &str = "apiVersion: v1\nkind: Secret\nmetadata: {name: token, namespace: shop}\n\
                      stringData: {credential: key, .htpasswd: 'ann:{SHA}qUqP5cyxm6YcTAhz05Hph5gvu9M='}";

const SINKS: &str = "sinks: [{type: File, file: {path: /dev/stdout}}]";

/// The Route with these filters on its rule, and on its backendRef.
fn route(of_rule: &str, of_backend: &str) -> String {
    checkout(&format!(
        "filters: [{of_rule}], backendRefs: [{{name: cart, port: 80, filters: [{of_backend}]}}]"
    ))
}

fn modifier(changes: &str) -> String {
    format!("{{type: RequestHeaderModifier, requestHeaderModifier: {{{changes}}}}}")
}

fn injection(header: &str, overwrite: bool) -> String {
    let credential = "credential: {valueRef: {name: token}}";
    route_filter(
        "token",
        &format!("credentialInjection: {{header: {header}, overwrite: {overwrite}, {credential}}}"),
    )
}

#[test]
fn unknown_attribute_is_a_warning_in_every_place_that_takes_cel() {
    for (attribute, expected) in [
        ("request.metod", Some("did you mean request.method?")),
        ("request.method", None),
    ] {
        let format = format!("'%CEL({attribute})%'");
        let header = modifier(&format!("set: [{{name: a, value: {format}}}]"));
        let coalesced = format!(r#"'%COALESCE({{"operators": [{{"command": "CEL", "param": "{attribute}"}}]}})%'"#);
        let log = |setting: &str| {
            gateway_with_envoy_proxy(&format!(
                "telemetry: {{accessLog: {{settings: [{{{setting}, {SINKS}}}]}}}}"
            ))
        };
        let stored_body = route_filter(
            "page",
            "directResponse: {statusCode: 200, body: {type: ValueRef, valueRef: {group: '', kind: ConfigMap, name: page}}}",
        );
        let page = format!(
            "apiVersion: v1\nkind: ConfigMap\nmetadata: {{name: page, namespace: shop}}\ndata: {{response.body: {format}}}"
        );
        let rule = format!(
            "authorization: {{defaultAction: Allow, rules: [{{action: Deny, cel: '{attribute} == \"PUT\"'}}]}}"
        );
        let processor = format!(
            "extProc: [{{backendRefs: [{{name: cart, port: 80}}], processingMode: {{request: {{attributes: [{attribute}]}}}}}}]"
        );
        let early = format!("headers: {{earlyRequestHeaders: {{set: [{{name: a, value: {coalesced}}}]}}}}");

        for objects in [
            vec![checkout(TO_CART), route_policy("SecurityPolicy", &rule)],
            vec![checkout(TO_CART), route_policy("EnvoyExtensionPolicy", &processor)],
            vec![gateway_policy("ClientTrafficPolicy", &early)],
            vec![route(&header, "")],
            vec![route("", &header)],
            vec![
                checkout(&format!("filters: [{}]", filter_ref("page"))),
                stored_body,
                page,
            ],
        ] {
            let mut documents = vec![GATEWAY];
            documents.extend(objects.iter().map(String::as_str));
            assert_finding(&documents, "EGX-2250", expected);
        }
        assert_finding(
            &[&log(&format!("matches: ['{attribute} == \"PUT\"']"))],
            "EGX-2250",
            expected,
        );
        assert_finding(
            &[&log(&format!("format: {{type: JSON, json: {{a: {format}}}}}"))],
            "EGX-2250",
            expected,
        );
    }
}

#[test]
fn new_path_is_a_warning_unless_envoy_sends_it_as_meant() {
    for (kind, modifier, path, expected) in [
        (
            "URLRewrite",
            "FullPath",
            "/a?b=c",
            Some("query becomes a part of its last parameter"),
        ),
        (
            "URLRewrite",
            "PrefixMatch",
            "/a?b=c",
            Some("path becomes a part of its last parameter"),
        ),
        ("URLRewrite", "FullPath", "/a#b", Some("has a `#`")),
        ("URLRewrite", "FullPath", "/a b", Some("has a space")),
        ("URLRewrite", "FullPath", "", Some("ignores an empty")),
        ("URLRewrite", "PrefixMatch", "a", Some("no leading `/`")),
        ("URLRewrite", "PrefixMatch", "", None),
        ("URLRewrite", "FullPath", "/a%3Fb", None),
        ("RequestRedirect", "PrefixMatch", "/a?b=c", Some("has a `?`")),
        ("RequestRedirect", "PrefixMatch", "/a#b", Some("a part of the fragment")),
        ("RequestRedirect", "FullPath", "/a#b", Some("a part of the fragment")),
        ("RequestRedirect", "FullPath", "/a?b=c#d", None),
    ] {
        let settings =
            format!("{{hostname: other.example, path: {{type: Replace{modifier}, replace{modifier}: '{path}'}}}}");
        let routes = if kind == "URLRewrite" {
            let filter = format!("{{type: {kind}, urlRewrite: {settings}}}");
            vec![route(&filter, ""), route("", &filter)]
        } else {
            vec![checkout(&format!(
                "filters: [{{type: {kind}, requestRedirect: {settings}}}]"
            ))]
        };
        for route in routes {
            assert_finding(&[GATEWAY, &route], "EGX-2251", expected);
        }
    }

    for (field, expected) in [("path", Some("has a `?`")), ("pathOverride", None)] {
        let service = format!("extAuth: {{http: {{backendRefs: [{{name: cart, port: 80}}], {field}: '/check?a=b'}}}}");
        let policy = route_policy("SecurityPolicy", &service);
        assert_finding(&[GATEWAY, &checkout(TO_CART), &policy], "EGX-2251", expected);
    }
}

#[test]
fn query_in_a_pattern_or_substitution_is_a_warning_also_in_a_trace() {
    let rewrite = |pattern: &str, substitution: &str| {
        let regex = format!("{{pattern: '{pattern}', substitution: '{substitution}'}}");
        route_filter(
            "rewrite",
            &format!("urlRewrite: {{path: {{type: ReplaceRegexMatch, replaceRegexMatch: {regex}}}}}"),
        )
    };
    let rewriting = route(&filter_ref("rewrite"), "");
    for (pattern, expected) in [
        (r"^/a\?b=(.*)", Some("never matches")),
        (r"^/a(\?.*)?", None),
        (r"^/a\??.*", None),
        (r"^/a[^\?]*", None),
        (r"/a\\?", None),
        (r"/a\?b|/c", None),
    ] {
        assert_finding(&[GATEWAY, &rewriting, &rewrite(pattern, "/b")], "EGX-2251", expected);
        let matching = checkout(&format!(
            "matches: [{{path: {{type: RegularExpression, value: '{pattern}'}}}}], {TO_CART}"
        ));
        assert_finding(&[GATEWAY, &matching], "EGX-2251", expected);
    }

    for (pattern, substitution, expected) in [
        ("^/api/(.*)", r"\1", Some("no leading `/`")),
        ("^/api/", "v2/", Some("no leading `/`")),
        ("^/api(/.*)", r"\1", None),
        ("api", "v2", None),
    ] {
        assert_finding(
            &[GATEWAY, &rewriting, &rewrite(pattern, substitution)],
            "EGX-2251",
            expected,
        );
    }

    let filter = rewrite("^/(.*)", r"/items?shop=\1");
    let output = printed(
        &["trace", "http://shop.example.com/north?page=2"],
        &[GATEWAY, &rewriting, &filter],
    );
    assert!(output.contains("EGX-2251") && !output.contains("answer ✓"), "{output}");
}

#[test]
fn identity_header_that_a_later_step_removes_or_overwrites_is_a_warning() {
    let service = "backendRefs: [{name: cart, port: 80}]";
    let credential = injection("X-User", true);
    for setting in [
        "basicAuth: {users: {name: token}, forwardUsernameHeader: x-user}".to_owned(),
        "apiKeyAuth: {credentialRefs: [{name: token}], extractFrom: [{headers: [key]}], forwardClientIDHeader: x-user}".to_owned(),
        "jwt: {providers: [{name: a, remoteJWKS: {uri: 'https://a.example/keys'}, claimToHeaders: [{claim: sub, header: x-user}]}]}".to_owned(),
        format!("extAuth: {{http: {{{service}, headersToBackend: [x-user]}}}}"),
    ] {
        let policy = route_policy("SecurityPolicy", &setting);
        for (filter, expected) in [
            (modifier("remove: [X-User]"), Some("removes the header x-user")),
            (modifier("set: [{name: X-User, value: a}]"), Some("overwrites the header x-user")),
            (filter_ref("token"), Some("overwrites the header x-user")),
            (modifier("set: [{name: X-User, value: 'user:%REQ(x-user)%'}]"), None),
            (modifier("remove: [authorization]"), None),
        ] {
            for route in [route(&filter, ""), route("", &filter)] {
                assert_finding(&[GATEWAY, &route, &policy, &credential, SECRET], "EGX-2252", expected);
            }
        }
    }

    let limit = "rateLimit: {local: {rules: [{clientSelectors: [{headers: [{name: x-user, value: ann}]}], limit: {requests: 1, unit: Second}}]}}";
    let policies = [
        route_policy(
            "SecurityPolicy",
            "basicAuth: {users: {name: token}, forwardUsernameHeader: x-user}",
        ),
        route_policy("BackendTrafficPolicy", limit),
    ];
    let removing = route(&modifier("remove: [x-user]"), "");
    assert_finding(
        &[GATEWAY, &removing, &policies[0], &policies[1], SECRET],
        "EGX-2252",
        None,
    );
}

#[test]
fn credential_or_header_of_a_filter_is_a_warning_only_if_envoys_order_loses_it() {
    let inject = filter_ref("token");
    let remove = modifier("remove: [authorization]");
    let set = modifier("set: [{name: authorization, value: a}]");
    for (route, overwrite, expected) in [
        (
            route(&format!("{remove}, {inject}"), ""),
            true,
            Some("doesn't get the credential"),
        ),
        (route(&inject, &set), true, Some("doesn't get the credential")),
        (route(&remove, &set), true, Some("doesn't get the value")),
        (route(&set, &inject), false, Some("without `overwrite: true`")),
        (route(&set, &inject), true, None),
        (route(&remove, &inject), false, None),
        (route("", &format!("{inject}, {remove}")), true, None),
    ] {
        assert_finding(
            &[GATEWAY, &route, &injection("Authorization", overwrite), SECRET],
            "EGX-2252",
            expected,
        );
    }

    let renaming = modifier("remove: [X-Old], set: [{name: x-new, value: '%REQ(x-old)%'}]");
    for route in [route(&renaming, ""), route("", &renaming)] {
        assert_finding(&[GATEWAY, &route], "EGX-2252", Some("removes that header first"));
    }

    let login = route_policy("SecurityPolicy", "basicAuth: {users: {name: token}}");
    for (overwrite, expected) in [(false, Some("without `overwrite: true`")), (true, None)] {
        let credential = injection("Authorization", overwrite);
        assert_finding(
            &[GATEWAY, &route(&inject, ""), &login, &credential, SECRET],
            "EGX-2252",
            expected,
        );
    }
}
