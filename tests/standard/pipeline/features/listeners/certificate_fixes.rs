//! What `explain` advises for a listener's certificate that is missing or starts later.

use std::time::Duration;

use gateway_pipeline_tests::certificates::{CertAndKey, TestCa, secret};
use gateway_pipeline_tests::manifests::{GATEWAY, http_route, service};
use gateway_pipeline_tests::pipeline::Pipeline;

const HOST: &str = "api.example.com";
const ISSUER: &str = "cert-manager.io/cluster-issuer: acme";
const LISTENER: &str =
    "protocol: HTTPS, port: 8443, hostname: api.example.com, tls: {certificateRefs: [{name: api-tls}]}";

fn gateway(annotations: &str, listener: &str) -> String {
    let metadata = format!("{{name: edge, namespace: infra, annotations: {{{annotations}}}}}");
    GATEWAY
        .replace("{name: edge, namespace: infra}", &metadata)
        .replace("protocol: HTTP, port: 8080", listener)
}

/// The report on the Gateway `infra/edge`, as JSON text.
fn explained(documents: &[&str]) -> String {
    Pipeline::new(documents).explain("gateway", "infra", "edge").to_string()
}

#[test]
fn certificate_that_starts_later_is_an_error_about_clocks_only_beyond_the_skew() {
    let report = |seconds| {
        let pair = TestCa::new().starting_in(HOST, Duration::from_secs(seconds));
        explained(&[&gateway("", LISTENER), &secret("infra", "api-tls", &pair)])
    };
    assert!(!report(15).contains("EGX-2102"));
    let late = report(3600);
    assert!(
        late.contains("EGX-2102") && late.contains("check the clocks of the certificate's issuer"),
        "{late}"
    );
    assert!(!late.contains("hasn't expired"), "{late}");
}

#[test]
fn missing_secret_of_an_annotated_gateway_leads_it_and_its_route_to_the_certificate() {
    let pipeline = Pipeline::new(&[
        &gateway(ISSUER, LISTENER),
        &secret("infra", "app-tls", &TestCa::new().certificate(HOST)),
        &service("shop", "cart", &[("10.0.0.1", 8080)]),
        &http_route("api", "  rules: [{backendRefs: [{name: cart, port: 80}]}]"),
    ]);
    for (kind, namespace, name) in [("gateway", "infra", "edge"), ("httproute", "shop", "api")] {
        let report = pipeline.explain(kind, namespace, name).to_string();
        assert!(
            report.contains("kubectl describe certificate api-tls -n infra"),
            "{report}"
        );
        assert!(!report.contains("app-tls") && !report.contains("create"), "{report}");
    }
}

#[test]
fn listener_that_cert_manager_skips_does_not_lead_to_a_certificate() {
    let without_hostname = explained(&[&gateway(ISSUER, &LISTENER.replace("hostname: api.example.com, ", ""))]);
    assert!(
        without_hostname.contains("skips a listener without a hostname"),
        "{without_hostname}"
    );

    let annotations = format!("{ISSUER}, cert-manager.io/ignore-tls-listeners: 'other,http'");
    let ignored = explained(&[&gateway(&annotations, LISTENER)]);
    assert!(ignored.contains("kubectl create secret tls api-tls"), "{ignored}");
}

#[test]
fn similar_secret_is_suggested_only_if_it_is_known_to_cover_the_hostname() {
    let ca = TestCa::new();
    let unreadable = CertAndKey {
        certificate: "unknown".to_owned(),
        key: "unknown".to_owned(),
    };
    for (pair, is_suggested) in [
        (ca.certificate(HOST), true),
        (ca.certificate("app.example.com"), false),
        (unreadable, false),
    ] {
        let report = explained(&[&gateway("", LISTENER), &secret("infra", "app-tls", &pair)]);
        assert_eq!(report.contains("app-tls"), is_suggested, "{report}");
    }
}
