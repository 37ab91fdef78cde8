//! The links of answers that an older release gave, and of the forms that those answers lack.

use gateway_trace::request::Request;
use serde_json::{Value, from_value, json};

use super::*;

fn cart() -> Value {
    json!({"kind": "HTTPRoute", "namespace": "shop", "name": "cart"})
}

fn finding(code: &str, path: &str, cause: &str) -> Value {
    json!({"code": code, "severity": "error", "object": cart(), "path": path, "cause": cause, "fix": [], "docs": ""})
}

#[test]
fn layer_without_a_code_gets_that_of_its_summary_or_evidence() {
    for (summary, label, code) in [
        ("unknown, because only files were read", "", Some(LayerCode::FilesOnly)),
        (
            "unknown, because it produced no configuration",
            "",
            Some(LayerCode::NoConfiguration),
        ),
        ("no served object refers to it", "", Some(LayerCode::Unused)),
        ("", "attached", Some(LayerCode::PartlyAttached)),
        ("", "", None),
    ] {
        let evidence = [json!({"label": label, "text": "a"})];
        let layer = json!({"name": "IR", "verdict": "unknown", "summary": summary, "evidence": evidence});
        assert_eq!(from_value::<Layer>(layer).unwrap().with_links().code, code);
    }
}

/// What 2a51a0a1 printed for `command`. `testdata/manifests.yaml` is its input.
fn recorded(command: &str) -> Value {
    let answers: Value = serde_json::from_str(include_str!("../testdata/answers.json")).unwrap();
    answers.get(command).unwrap().clone()
}

fn recorded_report(command: &str) -> Report {
    from_value::<Report>(recorded(command)).unwrap().with_links()
}

fn first_finding(report: Report) -> Finding {
    report
        .layers
        .into_iter()
        .flat_map(|layer| layer.findings)
        .next()
        .unwrap()
}

#[test]
fn recorded_reports_get_their_referent_hostnames_and_quarantine() {
    let missing = first_finding(recorded_report("explain httproute/missing -f manifests.yaml"));
    assert_eq!(missing.refers_to, Some(object("Service", "default", "cart")));

    let detached = first_finding(recorded_report("explain httproute/detached -f manifests.yaml"));
    let HostnameMismatch { route, suggested } = detached.hostnames.unwrap();
    assert_eq!(route, ["a.example.org", "b.example.org"]);
    assert_eq!(suggested, ["a.example.com", "b.example.com"]);

    let error = "failed to create an expression: Invalid struct creation: missing type info for 'Typo'";
    let entry = FleetQuarantine {
        fleet: None,
        path: Some("spec.rules[1]".to_owned()),
        message: format!("rejected by Envoy: {error}"),
    };
    assert_eq!(recorded_report("explain httproute/rejected").quarantine, [entry]);
}

#[test]
fn recorded_status_gets_each_cause_of_a_broken_row() {
    let status: GroupedStatus = from_value(recorded("status -f manifests.yaml")).unwrap();
    let mut causes = Vec::new();
    for row in status.with_links().list.items {
        causes.extend(
            row.causes
                .into_iter()
                .map(|cause| (row.object.name.clone(), cause.text)),
        );
    }
    let missing = |name| format!("there is no Service default/{name}: create it, or correct the reference");
    let detached =
        "the Route is for a.example.org and b.example.org, but listener web of default/edge is for *.example.com";
    let expected = [
        ("detached", detached.to_owned()),
        ("missing", missing("cart")),
        ("missing", missing("site")),
    ];
    assert_eq!(causes, expected.map(|(name, text)| (name.to_owned(), text)));
}

#[test]
fn recorded_graph_gets_its_ports_and_rules() {
    let graph: Graph = from_value(recorded("graph httproute/missing -f manifests.yaml")).unwrap();
    let mut ports = Vec::new();
    let mut rules = Vec::new();
    for node in graph.with_links().nodes {
        ports.extend(node.port.map(|port| (port.protocol, port.number)));
        rules.extend(node.rule.map(|rule| (rule, node.matches_everything)));
    }
    assert_eq!(ports, [("HTTP".to_owned(), 8080)]);
    assert_eq!(rules, [(0, false), (1, true)]);
}

#[test]
fn recorded_trace_gets_the_finding_of_its_cause() {
    let answer = recorded("trace http://missing.example.com:8080/cart -f manifests.yaml");
    let trace = from_value::<Trace>(answer).unwrap().with_links();
    let (_, finding) = trace.deciding_finding().unwrap();
    assert_eq!(finding.refers_to, Some(object("Service", "default", "cart")));
}

#[test]
fn report_with_rejected_rules_gets_a_quarantine_of_the_one_rule_or_of_the_whole_route() {
    for (paths, expected) in [
        (&["spec.rules[1]"][..], Some("spec.rules[1]")),
        (&["spec.rules[0]", "spec.rules[1]"], None),
    ] {
        let rejected = |path: &&str| from_value(finding("EGX-2204", path, "it is rejected by Envoy: no")).unwrap();
        let layer = Layer::no(LayerName::Ir, "", paths.iter().map(rejected).collect());
        let report = Report::new(from_value(cart()).unwrap(), vec![layer], true).with_links();
        let entry = FleetQuarantine {
            fleet: None,
            path: expected.map(str::to_owned),
            message: "rejected by Envoy: no".to_owned(),
        };
        assert_eq!(report.quarantine, [entry]);
    }
}

#[test]
fn trace_gets_the_finding_of_its_cause_and_the_route_of_its_fix() {
    let mut trace = Trace::new(&Request::parse("GET", "http://shop.example.com/", &[], None).unwrap());
    for (path, cause) in [("spec.rules[0]", "one"), ("spec.rules[1]", "two")] {
        trace
            .findings
            .push(from_value(finding("EGX-2201", path, cause)).unwrap());
    }
    trace.cause = Some("two (EGX-2201)".to_owned());
    let route: ReportedObject = from_value(cart()).unwrap();
    trace.fix = vec![route.explain_command().to_string().into()];
    trace.add_links();
    assert_eq!(trace.deciding_finding().unwrap().0, 1);
    assert_eq!(trace.fix_refers_to, Some(route));
}

#[test]
fn row_gets_each_cause_and_the_number_of_its_other_errors() {
    let why = "one; and so on; also, two; and 2 more errors; also, three";
    let json = json!({"object": cart(), "state": "broken", "why": why, "code": "EGX-2201"});
    let row = from_value::<StatusRow>(json).unwrap().with_links();
    let texts: Vec<&str> = row.causes.iter().map(|cause| cause.text.as_str()).collect();
    assert_eq!(
        (texts, row.more_errors),
        (vec!["one; and so on", "two", "three"], Some(2))
    );
}

#[test]
fn node_of_a_namespace_gets_that_namespace() {
    let json = json!({
        "id": "shop", "tier": "route", "name": "shop", "detail": "Namespace", "standsFor": 2, "state": "serving",
    });
    let node = from_value::<Node>(json).unwrap().with_links();
    assert_eq!(node.grouped_namespace.as_deref(), Some("shop"));
}
