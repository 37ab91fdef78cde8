//! Valid manifests that miss their purpose get a warning, and similar ones that work get none.

mod displaced_policies;
mod silent_settings;

use gateway_pipeline_tests::checkout::{TO_CART, checkout, gateway_policy, gateway_with_envoy_proxy, route_policy};
use gateway_tests::certificates::{TestCa, secret};
use gateway_tests::manifests::{GATEWAY, file, filter_ref, http_route, route_filter, service};

use crate::features::offline::plugin_output;

/// What the plugin prints, with single spaces.
fn printed(arguments: &[&str], documents: &[&str]) -> String {
    let cart = service("shop", "cart", &[("10.0.0.1", 8080)]);
    let (_, output) = plugin_output(arguments, &file(&[&cart, &file(documents)]));
    output.split_whitespace().collect::<Vec<_>>().join(" ")
}

/// Asserts that `analyze` reports `code` with the `expected` words, or else nothing at all.
#[track_caller]
fn assert_finding(documents: &[&str], code: &str, expected: Option<&str>) {
    let output = printed(&["analyze"], documents);
    let is_as_expected = match expected {
        Some(words) => output.contains(code) && output.contains(words),
        None => output.contains("no findings"),
    };
    assert!(
        is_as_expected,
        "expected {expected:?} for {}\n{output}",
        file(documents)
    );
}

#[test]
fn variable_in_a_literal_path_or_header_is_a_warning() {
    let full_path = |path: &str| format!("{{path: {{type: ReplaceFullPath, replaceFullPath: '{path}'}}}}");
    let rewrite = |path: &str| format!("filters: [{{type: URLRewrite, urlRewrite: {}}}]", full_path(path));
    let header = |value: &str| {
        format!(
            "filters: [{{type: RequestHeaderModifier, requestHeaderModifier: {{set: [{{name: a, value: '{value}'}}]}}}}]"
        )
    };
    for (filters, expected) in [
        (rewrite("/${2}"), Some("literal `${2}`")),
        (rewrite(r"/\1"), Some(r"literal `\1`")),
        (rewrite("/odata/$metadata"), None),
        (
            header("$remote_addr"),
            Some("write `%DOWNSTREAM_REMOTE_ADDRESS_WITHOUT_PORT%`"),
        ),
        (header("$http_x_user"), Some("write `%REQ(x-user)%`")),
        (header("$5 or $hostile"), None),
    ] {
        for rule in [
            format!("{filters}, {TO_CART}"),
            format!("backendRefs: [{{name: cart, port: 80, {filters}}}]"),
        ] {
            assert_finding(&[GATEWAY, &checkout(&rule)], "EGX-2232", expected);
        }
    }
    let redirect = format!(
        "filters: [{{type: RequestRedirect, requestRedirect: {}}}]",
        full_path("/new$request_uri")
    );
    assert_finding(&[GATEWAY, &checkout(&redirect)], "EGX-2232", Some("omit `path`"));
    let clients = gateway_policy(
        "ClientTrafficPolicy",
        "headers: {lateResponseHeaders: {add: [{name: a, value: $host}]}}",
    );
    assert_finding(&[GATEWAY, &clients], "EGX-2232", Some("literal `$host`"));
}

#[test]
fn substitution_gets_a_patch_only_if_the_pattern_has_each_group() {
    let route = checkout(&format!("filters: [{}], {TO_CART}", filter_ref("rewrite")));
    for (substitution, expected) in [
        ("/$1/${2}", Some("fix: set `spec.urlRewrite")),
        ("/$1/$3", Some("capture each part")),
        ("/$rest", Some("capture each part")),
        (r"/\1/$batch", None),
    ] {
        let regex = format!("{{pattern: '^/(a|b)/(?P<rest>.*)', substitution: '{substitution}'}}");
        let filter = route_filter(
            "rewrite",
            &format!("urlRewrite: {{path: {{type: ReplaceRegexMatch, replaceRegexMatch: {regex}}}}}"),
        );
        assert_finding(&[GATEWAY, &route, &filter], "EGX-2232", expected);
    }
}

#[test]
fn early_client_address_is_a_warning_unless_it_is_right_or_replaced() {
    let behind_proxy = "clientIPDetection: {xForwardedFor: {numTrustedHops: 1}}";
    let remote = "%DOWNSTREAM_REMOTE_ADDRESS_WITHOUT_PORT%";
    let replacing = format!(
        "filters: [{{type: RequestHeaderModifier, requestHeaderModifier: {{set: [{{name: X-Real-IP, value: '{remote}'}}]}}}}]"
    );
    for (detection, value, filters, expected) in [
        (behind_proxy, remote, "", Some("the address of the load balancer")),
        ("", "%REQ(X-Envoy-External-Address)%", "", Some("the client chose")),
        (behind_proxy, "%REQ(x-forwarded-for)%", "", Some("the client chose")),
        ("", remote, "", None),
        (behind_proxy, "%DOWNSTREAM_DIRECT_REMOTE_ADDRESS%", "", None),
        (behind_proxy, remote, replacing.as_str(), None),
    ] {
        let header = format!("{{name: x-real-ip, value: '{value}'}}");
        for write in [
            format!("set: [{header}]"),
            format!("mutations: [{{write: {{header: {header}}}}}]"),
        ] {
            let clients = gateway_policy(
                "ClientTrafficPolicy",
                &format!("headers: {{earlyRequestHeaders: {{{write}}}}}, {detection}"),
            );
            assert_finding(
                &[GATEWAY, &clients, &checkout(&format!("{TO_CART}, {filters}"))],
                "EGX-2233",
                expected,
            );
        }
    }
}

#[test]
fn route_that_bypasses_the_https_redirect_is_a_warning_unless_that_is_deliberate() {
    let https = "  listeners:\n  - {name: https, protocol: HTTPS, port: 443, hostname: '*.example.com', \
                 tls: {certificateRefs: [{name: tls}]}, allowedRoutes: {namespaces: {from: All}}}";
    let gateway = GATEWAY.replace("  listeners:", https);
    let certificate = secret("infra", "tls", &TestCa::new().certificate("*.example.com"));
    let route = |name: &str, parent: &str, hosts: &str, rule: &str| {
        http_route(name, &format!("  hostnames: [{hosts}]\n  rules: [{{{rule}}}]"))
            .replace("namespace: infra", &format!("namespace: infra, {parent}"))
    };
    let www = "www.example.com";
    let warned = Some("sectionName: https");
    for (redirected, parent, hosts, path, expected) in [
        ("", "", www, "/", warned),
        ("'*.example.com'", "", www, "/", warned),
        (www, "", www, "/app", warned),
        ("", "", "", "/app", warned),
        ("", "sectionName: https", www, "/", None),
        ("", "sectionName: http", www, "/", None),
        ("", "port: 8080", www, "/", None),
        ("", "", www, "/.well-known/acme-challenge/token", None),
        ("", "", "plain.example.org", "/", None),
        ("other.example.com", "", www, "/", None),
    ] {
        let to_https = "filters: [{type: RequestRedirect, requestRedirect: {scheme: https}}]";
        let redirect = route("redirect", "sectionName: http", redirected, to_https);
        let app = route(
            "app",
            parent,
            hosts,
            &format!("matches: [{{path: {{value: {path}}}}}], {TO_CART}"),
        );
        let documents: [&str; 4] = [&gateway, &certificate, &redirect, &app];
        assert_finding(&documents, "EGX-2234", expected);
        if expected.is_some() {
            let trace = printed(&["trace", "http://www.example.com:8080/app", "--all"], &documents);
            assert!(trace.contains("EGX-2234"), "{trace}");
            assert_eq!(trace.contains("is less specific than"), redirected != hosts, "{trace}");
        }
    }
}

#[test]
fn trace_names_the_hidden_wildcard_route_of_a_host_with_few_or_many_routes() {
    let wildcard = http_route(
        "all",
        &format!("  hostnames: ['*.example.com']\n  rules: [{{{TO_CART}}}]"),
    );
    for count in [1, 120] {
        let mut routes = vec![wildcard.clone()];
        for number in 0..count {
            let rule = format!("matches: [{{path: {{value: /page-{number}}}}}], {TO_CART}");
            let spec = format!("  hostnames: [www.example.com]\n  rules: [{{{rule}}}]");
            routes.push(http_route(&format!("page-{number}"), &spec));
        }
        let trace = printed(
            &["trace", "http://www.example.com:8080/app"],
            &[GATEWAY, &routes.join("\n---\n")],
        );
        assert!(trace.contains("a Route for a wildcard hostname matches"), "{trace}");
    }
}

#[test]
fn repeated_header_name_in_a_match_is_reported_for_both_route_kinds() {
    let route = checkout(&format!(
        "matches: [{{headers: [{{name: a, value: b}}, {{name: A, value: c}}]}}], {TO_CART}"
    ));
    for kind in ["HTTPRoute", "GRPCRoute"] {
        assert_finding(
            &[GATEWAY, &route.replace("HTTPRoute", kind)],
            "EGX-2208",
            Some("headers[1] has no effect"),
        );
    }
}

#[test]
fn trace_without_a_route_says_that_the_404_page_does_not_apply() {
    let route = http_route(
        "checkout",
        &format!("  hostnames: [www]\n  rules: [{{matches: [{{path: {{value: /app}}}}], {TO_CART}}}]"),
    );
    let page = |status: &str| {
        format!("responseOverride: [{{match: {{statusCodes: [{status}]}}, response: {{body: {{inline: sorry}}}}}}]")
    };
    let on_gateway = gateway_policy("BackendTrafficPolicy", &page("{value: 404}"));
    let on_route = route_policy(
        "BackendTrafficPolicy",
        &page("{type: Range, range: {start: 400, end: 499}}"),
    );
    let for_503 = gateway_policy("BackendTrafficPolicy", &page("{value: 503}"));
    for (policy, host, advice) in [
        (&on_gateway, "www", Some("to a Route for www")),
        (&on_gateway, "other", Some("to a Route without hostnames")),
        (&on_route, "www", Some("to a Route for www")),
        (&on_route, "other", None),
        (&for_503, "www", None),
    ] {
        let output = printed(&["trace", &format!("http://{host}:8080/x")], &[GATEWAY, &route, policy]);
        assert_eq!(
            output.contains("`responseOverride` needs a matching Route"),
            advice.is_some(),
            "{output}"
        );
        assert!(output.contains(advice.unwrap_or("404")), "{output}");
    }
}

#[test]
fn invalid_telemetry_is_reported_on_the_envoy_proxy_that_sets_it() {
    let invalid = "telemetry: {accessLog: {settings: [{format: {type: Text, text: '%NOPE%'}, sinks: [{type: File, file: {path: /dev/stdout}}]}]}}";
    let head = "apiVersion: gateway.envoyproxy.io/v1alpha1\nkind:";
    let reference =
        "-controller, parametersRef: {group: gateway.envoyproxy.io, kind: EnvoyProxy, name: class, namespace: infra}}";
    for (behavior, code) in [("v1.9", "EGX-1107"), ("v1.10", "EGX-2290")] {
        for (of_class, own, owner) in [
            (invalid, "", "EnvoyProxy infra/class"),
            ("", invalid, "EnvoyProxy infra/edge"),
        ] {
            let configuration = format!("{head} EnvoyGateway\nbehavior: {behavior}");
            let class_proxy =
                format!("{head} EnvoyProxy\nmetadata: {{name: class, namespace: infra}}\nspec: {{{of_class}}}");
            let gateway = gateway_with_envoy_proxy(&format!("mergeType: StrategicMerge, {own}"))
                .replace("-controller}", reference);
            assert_finding(&[&configuration, &class_proxy, &gateway], code, Some(owner));
        }
    }
    let defaults = format!("{head} EnvoyGateway\nenvoyProxy: {{{invalid}}}");
    assert_finding(
        &[&defaults, GATEWAY],
        "EGX-1107",
        Some("correct `envoyProxy.telemetry.accessLog"),
    );
}
