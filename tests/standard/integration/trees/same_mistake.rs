//! One mistake gives one finding, which names every field that it affects.

use gateway_plugin_input::exit::Exit;
use serde_json::Value;

use super::{CLASS, GATEWAY, ROUTE, Repository, SERVICE, joined};
use crate::plugin::run_plugin_utf8;

fn shop(gateway: &str, route: &str) -> Repository {
    Repository::with(&[("all.yaml", &joined(&[CLASS, gateway, route, SERVICE]))])
}

fn findings(repository: &Repository) -> Vec<Value> {
    let path = repository.path("all.yaml").display().to_string();
    let (_, out, _) = run_plugin_utf8(&["analyze", "-f", &path, "-o", "json"], std::io::empty());
    let preview: Value = serde_json::from_str(&out).unwrap();
    preview["findings"].as_array().unwrap().clone()
}

fn codes(repository: &Repository) -> Vec<Value> {
    findings(repository)
        .iter()
        .map(|finding| finding["code"].clone())
        .collect()
}

/// The Gateway with one more HTTPS listener for each of `secrets`.
fn gateway_with_certificates(secrets: &[&str]) -> String {
    let mut gateway = GATEWAY.to_owned();
    for (index, secret) in secrets.iter().enumerate() {
        let tls = format!("tls: {{certificateRefs: [{{name: {secret}}}]}}");
        gateway.push_str(&format!(
            "    - {{name: tls-{index}, protocol: HTTPS, port: 844{index}, {tls}}}\n"
        ));
    }
    gateway
}

#[test]
fn unknown_listener_protocol_gives_one_finding() {
    let repository = shop(&GATEWAY.replace("protocol: HTTP", "protocol: HTPP"), ROUTE);
    assert_eq!(codes(&repository), ["EGX-1207"]);
    repository
        .analyze()
        .is(Exit::Problem, &["1 finding", "did you mean HTTP?"]);
}

#[test]
fn unknown_field_that_fails_closed_gives_one_finding() {
    let repository = shop(&GATEWAY.replace("port: 80", "port: 80, filters: [{type: New}]"), ROUTE);
    assert_eq!(codes(&repository), ["EGX-2207"]);
}

#[test]
fn secret_that_three_listeners_lack_gives_one_finding_that_names_them_all() {
    let repository = shop(&gateway_with_certificates(&["shop", "shop", "shop"]), ROUTE);
    assert_eq!(codes(&repository), ["EGX-2101"]);
    for format in ["table", "wide", "json", "sarif", "junit"] {
        let parts = [
            "listeners[1]",
            "tls-0",
            "listeners[2]",
            "tls-1",
            "listeners[3]",
            "tls-2",
        ];
        repository
            .run(&format!("analyze TREE -o {format}"))
            .is(Exit::Problem, &parts);
    }
}

#[test]
fn suggested_secret_is_advised_for_every_listener_that_names_the_missing_one() {
    let gateway = gateway_with_certificates(&["shops", "shops", "shop"]);
    let secret = "apiVersion: cert-manager.io/v1\nkind: Certificate\nmetadata: {name: shop, namespace: infra}\n\
                  spec: {secretName: shop, dnsNames: ['*.example.com']}\n";
    let advice = [
        "did you mean Secret shop?",
        "and likewise at `spec.listeners[2].tls.certificateRefs[0]`",
    ];
    shop(&joined(&[&gateway, secret]), ROUTE)
        .analyze()
        .is(Exit::Problem, &advice);
}

#[test]
fn two_missing_secrets_give_two_findings() {
    let repository = shop(&gateway_with_certificates(&["shop", "admin", "shop"]), ROUTE);
    assert_eq!(codes(&repository), ["EGX-2101", "EGX-2101"]);
}

#[test]
fn misspelled_service_in_two_rules_gives_one_finding_whose_fix_corrects_both() {
    let second = "    - {matches: [{path: {value: /a}}], backendRefs: [{name: carts, port: 80}]}\n";
    let findings = findings(&shop(GATEWAY, &(ROUTE.replace("name: cart", "name: carts") + second)));
    assert_eq!(findings.len(), 1, "{findings:?}");
    let operations = findings[0]["fix"][0]["patch"]["operations"].as_array().unwrap();
    let paths: Vec<Value> = operations.iter().map(|operation| operation["path"].clone()).collect();
    assert_eq!(
        paths,
        ["/spec/rules/0/backendRefs/0/name", "/spec/rules/1/backendRefs/0/name"]
    );
}
