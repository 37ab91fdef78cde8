//! Protections that a conversion must keep: forward authentication, and those in the values of charts.

use gateway_plugin_input::exit::Exit;

use super::{CONTROLLER, convert, ingress};
use crate::trees::{Repository, SERVICE, joined};

const CONFIG: &str = "apiVersion: gateway.envoyproxy.io/v1alpha1
kind: EnvoyGateway
extensionApis: {enableLua: true, enableExtensionBackends: true}
";

const AUTH_URL: &str = "auth-url: http://cart.shop.svc.cluster.local/check";

/// A repository with the conversion of an Ingress with forward authentication in `old/`, and its edited copy in `new/`.
fn edited_conversion(edit: impl Fn(&str) -> String) -> Repository {
    let repository = Repository::with(&[]);
    let cases = repository.path("cases.yaml").display().to_string();
    let input = [&ingress("cart", &[AUTH_URL]), CONTROLLER, CONFIG, SERVICE];
    let (exit, manifests, err) = convert(&input, &["--cases", &cases]);
    assert_eq!(exit, Exit::Success, "{err}");
    assert_ne!(edit(&manifests), manifests);
    repository.write("old/all.yaml", &joined(&[&manifests, CONFIG, SERVICE]));
    repository.write("new/all.yaml", &joined(&[&edit(&manifests), CONFIG, SERVICE]));
    repository
}

#[test]
fn forward_authentication_that_is_removed_or_replaced_fails_the_cases_and_the_diff() {
    let removed = edited_conversion(|manifests| {
        let documents = manifests.split("---\n");
        joined(&Vec::from_iter(
            documents.filter(|text| !text.contains("\nkind: EnvoyExtensionPolicy")),
        ))
    });
    let replaced = edited_conversion(|manifests| manifests.replace("httpCall", "logInfo"));
    for repository in [removed, replaced] {
        repository
            .run("trace http://cart.example.com/ -f TREE/old")
            .is(Exit::Success, &["requires forward authentication"]);
        repository
            .run("trace --cases TREE/cases.yaml -f TREE/old")
            .is(Exit::Success, &[]);
        repository
            .run("trace --cases TREE/cases.yaml -f TREE/new")
            .is(Exit::Problem, &["expected authentication"]);
        repository
            .run("diff TREE/new --against TREE/old --fail-on warning")
            .is(Exit::Problem, &["EGX-2219"]);
    }
}

#[test]
fn script_without_one_of_its_guards_is_reported_with_the_edit_that_adds_it() {
    for guard in [
        r#"and not response["grpc-status"]"#,
        r#"and not name:match("^x%-envoy%-")"#,
    ] {
        let repository = edited_conversion(|manifests| manifests.replace(guard, ""));
        let report = ["EGX-2228", "ConfigMap shop/forward-auth", guard];
        repository.run("analyze TREE/old").lacks("EGX-2228");
        repository
            .run("analyze TREE/new --fail-on warning")
            .is(Exit::Problem, &report);
        for object in ["httproute/cart", "envoyextensionpolicy/cart"] {
            repository
                .run(&format!("explain {object} -n shop -f TREE/new"))
                .is(Exit::Success, &report);
        }
    }
}

/// The manifests and the summary for the Ingress `public` beside an unrendered chart with these values.
fn convert_beside_chart(public: &str, values: &str, flags: &[&str]) -> (String, String) {
    let values = values
        .replace("LISTED", "annotations: {NGINX/whitelist-source-range: 192.0.2.0/24}")
        .replace("NGINX", "nginx.ingress.kubernetes.io")
        .replace("HOST", "cart.example.com");
    let release = format!(
        "apiVersion: helm.toolkit.fluxcd.io/v2
kind: HelmRelease
metadata: {{name: admin, namespace: shop}}
spec:
  chart: {{spec: {{chart: admin, sourceRef: {{kind: HelmRepository, name: charts}}}}}}
  values: {{{values}}}
"
    );
    let (exit, manifests, summary) = convert(&[public, &release, CONTROLLER, SERVICE], flags);
    assert_eq!(exit, Exit::Problem, "{summary}");
    (manifests, Vec::from_iter(summary.split_whitespace()).join(" "))
}

#[track_caller]
fn assert_statuses(manifests: &str, [of_admin, of_root]: [u16; 2], case: &str) {
    let cases = format!(
        "- {{request: 'http://cart.example.com/admin/users', expect: {{status: {of_admin}}}}}\n\
         - {{request: 'http://cart.example.com/', expect: {{status: {of_root}}}}}\n"
    );
    let repository = Repository::with(&[("all.yaml", &joined(&[manifests, SERVICE])), ("cases.yaml", &cases)]);
    let output = repository.run("trace --cases TREE/cases.yaml -f TREE/all.yaml");
    assert_eq!(output.0, Exit::Success, "{case}: {}", output.1);
}

#[test]
fn path_that_the_values_of_an_unrendered_chart_protect_returns_500() {
    let closes_path = [
        "ingress: {enabled: true, className: nginx, LISTED, hosts: [{host: HOST, paths: [{path: /admin}]}]}",
        "ingress: {LISTED, hostname: a.example.com, extraHosts: [{name: HOST, path: /admin}]}",
        "ingress: {main: {hosts: [HOST]}, admin: {LISTED, hosts: [HOST], paths: [/admin]}}",
        "server: {ingress: {annotations: 'NGINX/auth-url: {{ .Values.url }}', hosts: [HOST/admin]}}",
        "ingress: {annotations: {NGINX/auth-type: basic, NGINX/auth-secret: a, NGINX/use-regex: true}, host: HOST, path: /ad.*}",
        "extraObjects: [{kind: Ingress, metadata: {LISTED}, spec: {rules: [{host: HOST, http: {paths: [{path: /admin}]}}]}}]",
    ];
    let closes_host = [
        "ingress: {LISTED, host: HOST}",
        "ingress: {LISTED, host: HOST, path: '{{ .Values.path }}'}",
        "ingress: {annotations: {NGINX/auth-tls-secret: shop/ca}, host: HOST, path: /admin}",
    ];
    let closes_nothing = [
        "ingress: {host: HOST, path: /admin}",
        "ingress: {LISTED, host: other.example.com}",
        "ingress: {LISTED, className: traefik, host: HOST}",
    ];
    for (cases, statuses) in [
        (&closes_path[..], [500, 200]),
        (&closes_host, [500, 500]),
        (&closes_nothing, [200, 200]),
    ] {
        for values in cases {
            let (manifests, _) = convert_beside_chart(&ingress("cart", &[]), values, &[]);
            assert_statuses(&manifests, statuses, values);
        }
    }
}

#[test]
fn protected_host_of_a_chart_is_closed_below_a_wildcard_unless_the_user_allows_it() {
    let wildcard = ingress("cart", &[]).replace("cart.example.com", "'*.example.com'");
    let values = "ingress: {LISTED, host: HOST, path: /admin}";
    let (manifests, summary) = convert_beside_chart(&wildcard, values, &[]);
    assert!(summary.contains("protects cart.example.com/admin"), "{summary}");
    assert_statuses(&manifests, [500, 500], values);

    let (manifests, _) = convert_beside_chart(&wildcard, values, &["--allow-unprotected", "shop/unrendered-chart-1"]);
    assert_statuses(&manifests, [200, 200], values);
}

#[test]
fn protection_of_a_chart_with_an_unknown_host_is_noted() {
    for values in [
        "ingress: {enabled: true, LISTED}",
        "ingress: {LISTED, host: '{{ .Values.domain }}'}",
    ] {
        let (_, summary) = convert_beside_chart(&ingress("cart", &[]), values, &[]);
        assert!(summary.contains("the protected paths will be open"), "{summary}");
    }
}
