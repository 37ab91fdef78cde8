//! A fix is offered only if it works on a copy of the objects.

use serde_json::Value;

use super::near_misses::{PLATFORM, TO_APP, route};
use crate::plugin::run_plugin;

/// The first finding of the HTTPRoute n/a.
fn first_finding(documents: &str) -> Value {
    first_finding_of("httproute/a", documents)
}

fn first_finding_of(object: &str, documents: &str) -> Value {
    let arguments = ["explain", object, "-n", "n", "-o", "json", "-f", "-"];
    let (_, report, _) = run_plugin(&arguments, format!("{PLATFORM}{documents}").as_bytes());
    let report: Value = serde_json::from_str(&report).unwrap();
    let layers = report["layers"].as_array().unwrap();
    layers
        .iter()
        .find_map(|layer| layer["findings"].get(0))
        .unwrap()
        .clone()
}

#[test]
fn listener_with_the_most_similar_name_is_withdrawn_if_it_is_for_another_hostname() {
    let finding = first_finding(&route("a", "name: edge, sectionName: wbe", TO_APP));
    let proven = "set `spec.parentRefs[0].sectionName: web` in HTTPRoute n/a";
    assert_eq!(finding["fix"][0]["text"], proven);
    assert_eq!(finding["provenFixes"][0], proven);
    assert!(!finding["fix"].to_string().contains("wbe2"), "{finding}");
    assert!(
        finding["withdrawnFixes"][0]["text"].to_string().contains("wbe2"),
        "{finding}"
    );
}

#[test]
fn fix_that_takes_the_requests_of_another_route_is_not_proven() {
    let finding = first_finding(&(route("a", "name: egde", TO_APP) + &route("b", "name: edge", TO_APP)));
    assert_eq!(finding["provenFixes"], Value::Null, "{finding}");
    assert_eq!(finding["fix"][0]["patch"], Value::Null, "{finding}");
    let fix = finding["fix"][0]["text"].to_string();
    assert!(fix.contains("it takes requests from HTTPRoute n/b"), "{finding}");
}

#[test]
fn guessed_port_can_be_applied_only_if_no_other_port_works() {
    let to_wrong_port = route("a", "name: edge", "backendRefs: [{name: app, port: 3000}]");
    assert!(first_finding(&to_wrong_port)["fix"][0]["patch"].is_object());

    let two_ports = "---\napiVersion: v1\nkind: Service\nmetadata: {name: two, namespace: n}\n\
                     spec: {ports: [{name: web, port: 80}, {name: other, port: 9090}]}\n";
    let finding = first_finding(&(to_wrong_port.replace("name: app", "name: two") + two_ports));
    assert_eq!(finding["provenFixes"].as_array().map(Vec::len), Some(2), "{finding}");
    assert_eq!(finding["fix"][0]["patch"], Value::Null, "{finding}");
}

#[test]
fn fix_that_needs_a_value_from_the_user_is_marked_as_advice() {
    let manifests = PLATFORM.to_owned() + &route("a", "name: edge", "backendRefs: [{name: nothing-like-it, port: 80}]");
    let (_, report, _) = run_plugin(&["explain", "httproute/a", "-n", "n", "-f", "-"], manifests.as_bytes());
    assert!(report.contains("(advice)"), "{report}");
}

#[test]
fn fix_that_also_opens_another_route_is_not_proven_and_names_that_route() {
    let to_database = |name, path| {
        let rule =
            format!("matches: [{{path: {{value: {path}}}}}], backendRefs: [{{name: db, namespace: other, port: 80}}]");
        route(name, "name: edge", &rule)
    };
    assert!(first_finding(&to_database("a", "/a"))["provenFixes"].is_array());
    let finding = first_finding(&(to_database("a", "/a") + &to_database("b", "/b")));
    assert_eq!(finding["provenFixes"], Value::Null, "{finding}");
    let fix = finding["fix"][0]["text"].to_string();
    assert!(fix.contains("it also makes HTTPRoute n/b reachable"), "{finding}");
}

#[test]
fn fix_that_closes_a_working_rule_of_a_broken_route_is_withdrawn() {
    let to_database = "backendRefs: [{name: db, namespace: other, port: 80}]";
    let grant = "---\napiVersion: gateway.networking.k8s.io/v1beta1\nkind: ReferenceGrant\nmetadata: {name: g, namespace: other}\n\
                 spec: {from: [{group: gateway.networking.k8s.io, kind: HTTPRoute, namespace: m}], to: [{group: '', kind: Service}]}\n";
    let gateway = "---\napiVersion: gateway.networking.k8s.io/v1\nkind: Gateway\nmetadata: {name: own, namespace: m}\n\
                   spec: {gatewayClassName: eg, listeners: [{name: web, port: 81, protocol: HTTP}]}\n";
    let rules =
        format!("{to_database}}}, {{matches: [{{path: {{value: /x}}}}], backendRefs: [{{name: absent, port: 80}}]");
    let grantee = route("b", "name: own", &rules).replace("namespace: n", "namespace: m");
    let finding = first_finding(&[&route("a", "name: edge", to_database), grant, gateway, &grantee].concat());
    let why = finding["withdrawnFixes"][0]["why"].to_string();
    assert!(why.contains("it breaks HTTPRoute m/b"), "{finding}");
}

#[test]
fn fix_after_which_every_request_is_denied_is_no_edit() {
    let policy = |name, target, settings| {
        format!(
            "---\napiVersion: gateway.envoyproxy.io/v1alpha1\nkind: SecurityPolicy\nmetadata: {{name: {name}, namespace: n}}\n\
             spec: {{targetRefs: [{{group: gateway.networking.k8s.io, {target}}}], {settings}}}\n"
        )
    };
    let closed = policy(
        "closed",
        "kind: Gateway, name: edge",
        "authorization: {defaultAction: Deny}",
    );
    let cors = policy(
        "cors",
        "kind: HTTPRoute, name: a",
        "cors: {allowOrigins: ['https://shop.test']}",
    );
    let finding = first_finding(&[route("a", "name: edge", TO_APP), closed, cors].concat());
    assert_eq!(finding["fix"][0]["patch"], Value::Null, "{finding}");
    assert!(finding["fix"].to_string().contains("denies every request"), "{finding}");
}

#[test]
fn fix_after_which_a_tcp_route_denies_every_connection_is_no_edit() {
    let documents = "\
---
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: {name: plain, namespace: n}
spec: {gatewayClassName: eg, listeners: [{name: tcp, protocol: TCP, port: 5432}]}
---
apiVersion: gateway.networking.k8s.io/v1
kind: TCPRoute
metadata: {name: database, namespace: n}
spec: {parentRefs: [{name: plain}], rules: [{backendRefs: [{name: app, port: 80}]}]}
---
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: SecurityPolicy
metadata: {name: closed, namespace: n}
spec:
  targetRefs: [{group: gateway.networking.k8s.io, kind: TCPRoute, name: databse}]
  authorization: {defaultAction: Deny}
";
    let finding = first_finding_of("securitypolicy/closed", documents);
    assert_eq!(finding["fix"][0]["patch"], Value::Null, "{finding}");
    assert!(finding["fix"].to_string().contains("denies every request"), "{finding}");
}

#[test]
fn new_object_of_a_fix_is_printed_as_block_yaml_with_the_reason() {
    let manifests = PLATFORM.to_owned()
        + &route(
            "a",
            "name: edge",
            "backendRefs: [{name: db, namespace: other, port: 80}]",
        );
    let (_, report, _) = run_plugin(&["explain", "httproute/a", "-n", "n", "-f", "-"], manifests.as_bytes());
    let start = report.lines().skip_while(|line| !line.contains("apiVersion:"));
    let block: Vec<&str> = start.take_while(|line| line.starts_with("     ")).collect();
    let grant: Value = serde_yaml::from_str(&block.join("\n")).unwrap();
    assert_eq!(grant["metadata"]["namespace"], "other", "{report}");
    assert_eq!(grant["spec"]["to"][0]["name"], "db", "{report}");
    assert!(report.contains("reason     RefNotPermitted"), "{report}");
}
