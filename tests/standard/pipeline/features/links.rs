//! The links of findings and rows, which say as data what their sentences say.

use gateway_api::kubernetes::metadata::ObjectKey;
use gateway_findings::query::{ExplainKind, ExplainQuery};
use gateway_findings::report::{Finding, Report};
use gateway_fixtures::{translate, with_class};
use gateway_pipeline::PipelineOutput;
use gateway_reports::explain;
use gateway_reports::facts::ExplainContext;
use gateway_reports::facts::sources::Sources;
use gateway_reports::facts::visibility::VisibleObjects;
use gateway_reports::filter::Filter;
use gateway_reports::status::status;
use gateway_resources::decode;

const GATEWAY: &str = "
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: {name: edge, namespace: infra}
spec:
  gatewayClassName: eg
  listeners: [{name: http, port: 80, protocol: HTTP, hostname: shop.example.com, allowedRoutes: {namespaces: {from: All}}}]
";

/// The translation of the Gateway and of HTTPRoutes named `cart`, each with its namespace and the rest of its spec.
fn with_routes(routes: &[(&str, &str)]) -> PipelineOutput {
    let mut manifests = GATEWAY.to_owned();
    for (namespace, spec) in routes {
        manifests.push_str(&format!(
            "---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {{name: cart, namespace: {namespace}}}
spec: {{parentRefs: [{{name: edge, namespace: infra}}], {spec}}}
"
        ));
    }
    translate(decode::manifests("test", &with_class(&manifests)))
}

fn explain_cart(outcome: &PipelineOutput, visible: VisibleObjects) -> Report {
    let question = ExplainQuery {
        kind: ExplainKind::parse("HTTPRoute").unwrap(),
        key: ObjectKey::new("shop", "cart"),
        all: true,
    };
    let sources = Sources::default();
    explain(
        &question,
        &ExplainContext::new(outcome, &sources, None).with_visibility(visible),
    )
}

fn first_finding(report: &Report) -> &Finding {
    report.first_broken().unwrap().findings.first().unwrap()
}

#[test]
fn row_of_a_route_with_four_missing_services_links_three_findings_and_counts_the_fourth() {
    let rule = |name| format!("{{matches: [{{path: {{value: /{name}}}}}], backendRefs: [{{name: {name}, port: 80}}]}}");
    let rules = format!("rules: [{}]", ["a", "b", "c", "d"].map(rule).join(", "));
    let outcome = with_routes(&[("shop", &rules)]);
    let report = explain_cart(&outcome, VisibleObjects::Everything);
    assert_eq!(
        first_finding(&report).refers_to.as_ref().unwrap().to_string(),
        "Service shop/a"
    );

    let sources = Sources::default();
    let list = status(&ExplainContext::new(&outcome, &sources, None), &Filter::default());
    let row = list.items.iter().find(|row| row.object.name == "cart").unwrap();
    let linked: Vec<_> = row.causes.iter().map(|cause| cause.finding.clone().unwrap()).collect();
    let findings = &report.first_broken().unwrap().findings;
    assert_eq!(linked, Vec::from_iter(findings[..3].iter().map(Finding::id)));
    assert_eq!(row.more_errors, Some(1));
}

#[test]
fn shadowed_route_refers_to_the_winner_only_if_the_caller_may_list_that() {
    let redirect = "rules: [{filters: [{type: RequestRedirect, requestRedirect: {hostname: example.org}}]}]";
    let outcome = with_routes(&[("bank", redirect), ("shop", redirect)]);
    let whole = explain_cart(&outcome, VisibleObjects::Everything);
    assert_eq!(
        first_finding(&whole).refers_to.as_ref().unwrap().to_string(),
        "HTTPRoute bank/cart"
    );

    let own_namespace = VisibleObjects::Only([("httproutes", Some("shop".to_owned()))].into());
    let restricted = explain_cart(&outcome, own_namespace);
    assert_eq!(first_finding(&restricted).code, first_finding(&whole).code);
    assert!(!serde_json::to_string(&restricted).unwrap().contains("bank"));
}

#[test]
fn route_without_a_common_hostname_has_its_hostnames_and_the_suggested_ones() {
    let outcome = with_routes(&[("shop", "hostnames: [shop.example.org], rules: [{}]")]);
    let report = explain_cart(&outcome, VisibleObjects::Everything);
    let hostnames = first_finding(&report).hostnames.as_ref().unwrap();
    assert_eq!(hostnames.route, ["shop.example.org"]);
    assert_eq!(hostnames.suggested, ["shop.example.com"]);
}

#[test]
fn route_that_two_listeners_refuse_has_the_hostnames_that_the_fix_for_each_suggests() {
    let second =
        "{name: help, port: 80, protocol: HTTP, hostname: help.example.com, allowedRoutes: {namespaces: {from: All}}}";
    let gateway = GATEWAY.replace("listeners: [", &format!("listeners: [{second}, "));
    let route = "apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: cart, namespace: shop}
spec: {parentRefs: [{name: edge, namespace: infra}], hostnames: [cart.example.org], rules: [{}]}";
    let outcome = translate(decode::manifests(
        "test",
        &with_class(&format!("{gateway}---\n{route}")),
    ));
    let report = explain_cart(&outcome, VisibleObjects::Everything);
    let hostnames = first_finding(&report).hostnames.as_ref().unwrap();
    assert_eq!(hostnames.suggested, ["help.example.com", "shop.example.com"]);
}
