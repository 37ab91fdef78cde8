//! The links of answers in the form of older releases.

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

#[test]
fn finding_gets_its_referent_and_hostnames_from_its_evidence_and_fixes() {
    let mut json = finding(&NO_COMMON_HOSTNAME.code(), "spec.hostnames", "");
    json["evidence"] = json!([
        {"label": "refers to", "text": "Service shop/cart, port 80"},
        {"label": "asked", "text": "a.example.org, b.example.org and c.example.org"},
    ]);
    json["fix"] = json!([{"text": "set `spec.hostnames: [a.example.com]` in HTTPRoute shop/cart"}]);
    let linked = from_value::<Finding>(json).unwrap().with_links();
    assert_eq!(linked.refers_to, Some(object("Service", "shop", "cart")));
    let HostnameMismatch { route, suggested } = linked.hostnames.unwrap();
    assert_eq!(route, ["a.example.org", "b.example.org", "c.example.org"]);
    assert_eq!(suggested, ["a.example.com"]);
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
fn node_gets_its_port_rule_or_namespace_from_its_detail_and_id() {
    let node = |tier: &str, detail: &str, stands_for: Option<usize>| {
        let json = json!({
            "id": "HTTPRoute/shop/cart/rule/3", "tier": tier, "name": "shop", "detail": detail, "standsFor": stands_for,
            "state": "serving",
        });
        from_value::<Node>(json).unwrap().with_links()
    };
    let port = node("listener", "HTTPS 443 shop.example.com", None).port.unwrap();
    assert_eq!((port.protocol.as_str(), port.number), ("HTTPS", 443));
    let rule = node("rule", "PathPrefix /", None);
    assert_eq!((rule.rule, rule.matches_everything), (Some(3), true));
    assert!(!node("rule", "PathPrefix /cart", None).matches_everything);
    assert_eq!(
        node("route", "Namespace", Some(2)).grouped_namespace.as_deref(),
        Some("shop")
    );
}
