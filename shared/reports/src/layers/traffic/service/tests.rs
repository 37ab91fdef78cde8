//! Tests of the comparison of listeners with their Service.

use std::sync::Arc;

use gateway_api::kubernetes::metadata::ObjectKey;
use gateway_evidence::live::{FleetEvidence, InfraFacts, LiveEvidence, MaybeKnown, SnapshotFacts};
use gateway_evidence::service::{ServiceObjects, ServiceState};
use gateway_findings::report::Severity;
use gateway_fixtures::{translate, with_class};
use gateway_resources::decode;
use gateway_xds::table::{ResourceType, XdsResources};
use serde_json::{Value, json};

use crate::facts::ExplainContext;
use crate::facts::sources::Sources;

const MANIFESTS: &str = "\
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: {name: edge, namespace: shop}
spec:
  gatewayClassName: eg
  listeners: [{name: http, port: 80, protocol: HTTP}, {name: dns, port: 80, protocol: UDP}]
";

/// The severity, code and cause of each problem of the Gateway, or why they are unknown.
fn problems_with(service: MaybeKnown<ServiceState>) -> Result<Vec<(Severity, String)>, String> {
    let outcome = translate(decode::applied("f", &with_class(MANIFESTS)));
    let ir_key: Arc<str> = Arc::from("shop/edge");
    let table = XdsResources::clone(&outcome.snapshots[&ir_key].table);
    let listeners = table.of(ResourceType::Listener).iter();
    let listeners = listeners.map(|listener| listener.name.to_string()).collect();
    let fleet = FleetEvidence {
        snapshot: MaybeKnown::Is(SnapshotFacts { table, held_back: None }),
        proxies: MaybeKnown::Is(Vec::new()),
        infra: MaybeKnown::Is(InfraFacts {
            wanted: 1,
            ready: 1,
            addresses: vec!["192.0.2.1".to_owned()],
            service: Some(service),
            ..InfraFacts::default()
        }),
    };
    let live = LiveEvidence {
        fleets: [(Arc::clone(&ir_key), fleet)].into(),
        ..LiveEvidence::default()
    };
    let sources = Sources::default();
    let context = ExplainContext::new(&outcome, &sources, Some(&live));
    let subject = context.subject("Gateway", &ObjectKey::new("shop", "edge"));

    let mut found = Vec::new();
    for problem in super::problems(&context, &ir_key, &subject, &listeners)? {
        found.push((problem.severity, format!("{} {}", problem.code.code(), problem.cause)));
    }
    Ok(found)
}

/// The problems for a working Service, after the value at `pointer` is replaced.
fn problems_after(pointer: &str, value: Value) -> Vec<(Severity, String)> {
    let mut objects = json!({
        "service": {
            "metadata": {"namespace": "system", "name": "edge", "annotations": {}},
            "spec": {"type": "LoadBalancer", "ipFamilies": ["IPv4"], "ports": [
                {"port": 80, "targetPort": 10080, "protocol": "TCP"},
                {"port": 80, "targetPort": 10080, "protocol": "UDP"},
            ]},
            "status": {"loadBalancer": {"ingress": [{"ip": "192.0.2.1", "ports": []}]}},
        },
        "slice": {"metadata": {"labels": {"kubernetes.io/service-name": "edge"}}, "endpoints": [{"addresses": ["10.0.0.1"]}]},
        "pod": {"status": {"podIPs": [{"ip": "10.0.0.1"}]}, "spec": {"containers": [{"name": "firewall", "ports": [{"containerPort": 8080}]}]}},
    });
    *objects.pointer_mut(pointer).unwrap() = value;
    let state = ServiceState::read(&ServiceObjects {
        services: std::slice::from_ref(&objects["service"]),
        slices: std::slice::from_ref(&objects["slice"]),
        pods: std::slice::from_ref(&objects["pod"]),
        events: Ok(&[]),
        now: 0,
    });
    problems_with(MaybeKnown::Is(state)).unwrap()
}

#[test]
fn service_that_leads_to_envoy_or_to_a_sidecar_has_no_problem() {
    for target in [10080, 8080] {
        assert_eq!(problems_after("/service/spec/ports/0/targetPort", json!(target)), []);
    }
}

#[test]
fn service_that_misses_a_listener_is_an_error_with_its_cause() {
    let port_error = json!([{"port": 80, "protocol": "UDP", "error": "example.com/MixedProtocols"}]);
    for (pointer, value, cause) in [
        ("/service/spec/ports/0/targetPort", json!(80), "80/TCP to targetPort 80"),
        ("/service/spec/ports/0/targetPort", json!("web"), "no port of that name"),
        ("/service/spec/ports/1/protocol", json!("SCTP"), "has no port 80/UDP"),
        ("/service/spec/ipFamilies", json!(["IPv6"]), "only IPv6"),
        (
            "/service/status/loadBalancer/ingress/0/ports",
            port_error,
            "MixedProtocols",
        ),
        ("/slice/endpoints", json!([]), "no ready endpoint"),
    ] {
        let found = problems_after(pointer, value);
        let [(Severity::Error, text)] = &found[..] else {
            panic!("{pointer}: {found:?}");
        };
        assert!(text.starts_with("EGX-6110") && text.contains(cause), "{text}");
    }
}

#[test]
fn listener_at_another_service_port_is_a_warning() {
    let found = problems_after("/service/spec/ports/0/port", json!(8000));
    assert!(matches!(&found[..], [(Severity::Warning, text)] if text.contains("only at port 8000")));
}

#[test]
fn ready_endpoint_that_is_no_proxy_is_a_warning() {
    let endpoints = json!([{"addresses": ["10.0.0.1"]}, {"addresses": ["10.0.0.9"]}]);
    let found = problems_after("/slice/endpoints", endpoints);
    assert!(matches!(&found[..], [(Severity::Warning, text)] if text.contains("10.0.0.9, which is no proxy")));
}

#[test]
fn proxy_header_that_the_listener_does_not_expect_is_a_warning_and_plaintext_for_http_is_not() {
    let annotated = |name: &str| problems_after("/service/metadata/annotations", json!({name: "*"}));
    let found = annotated("service.beta.kubernetes.io/aws-load-balancer-proxy-protocol");
    assert!(matches!(&found[..], [(Severity::Warning, text)] if text.starts_with("EGX-6114")));
    assert_eq!(annotated("service.beta.kubernetes.io/aws-load-balancer-ssl-cert"), []);
}

#[test]
fn load_balancer_without_ingress_is_a_warning_even_with_a_requested_address() {
    let found = problems_after("/service/status/loadBalancer/ingress", json!([]));
    assert!(matches!(&found[..], [(Severity::Warning, text)] if text.starts_with("EGX-6102")));
}

#[test]
fn absent_service_is_an_error_and_an_unread_one_is_unknown() {
    let found = problems_with(MaybeKnown::Is(ServiceState::Absent)).unwrap();
    assert!(matches!(&found[..], [(Severity::Error, text)] if text.starts_with("EGX-6109")));
    let unknown = problems_with(MaybeKnown::unknown("forbidden")).unwrap_err();
    assert!(unknown.ends_with("forbidden"), "{unknown}");
}
