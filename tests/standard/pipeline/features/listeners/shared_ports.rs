//! What one listener, or a tenant's policy on it, can change for the other listeners of its port and for the Gateway's owner.

use gateway_pipeline_tests::samples::shared_ports::{HTTPS, manifests};
use gateway_pipeline_tests::translated::{TranslatedManifests, translated};
use serde_json::{Value, json};

const CA: &str = "caCertificateRefs: [{group: '', kind: ConfigMap, name: ca}]";

fn https(owner: &str, tenant: &str) -> TranslatedManifests {
    translated(&manifests([HTTPS; 2], ("", owner), tenant))
}

/// The Envoy listener on the shared port.
fn socket(made: &TranslatedManifests, is_quic: bool) -> &Value {
    let is_it = |listener: &&Value| {
        listener["address"]["socketAddress"]["portValue"] == 8443
            && listener.get("udpListenerConfig").is_some() == is_quic
    };
    made.xds("listeners").iter().find(is_it).unwrap()
}

/// The transport socket's config for the tenant's listener.
fn tenant_tls(socket: &Value) -> &Value {
    let mut chains = socket["filterChains"].as_array().unwrap().iter();
    &chains
        .find(|chain| chain["filterChainMatch"]["serverNames"][0] == "own.example.com")
        .unwrap()["transportSocket"]["typedConfig"]
}

fn is_overridden(made: &TranslatedManifests) -> bool {
    made.document["status"].to_string().contains("OverriddenByGateway")
}

#[test]
fn tenant_socket_settings_do_not_reach_the_listeners_of_the_gateway() {
    let plain = https("path: {}", "path: {}");
    for setting in [
        "proxyProtocol: {optional: true}",
        "tcpKeepalive: {probes: 1}",
        "connection: {bufferLimit: 1Ki}",
        "timeout: {tcp: {connectionInspectionTimeout: 1ms}}",
    ] {
        let made = https("path: {}", setting);
        assert_eq!(socket(&made, false), socket(&plain, false), "{setting}");
        assert!(
            is_overridden(&made) && !is_overridden(&https(setting, setting)),
            "{setting}"
        );
    }
}

#[test]
fn tenant_listener_on_a_plain_port_does_not_invalidate_the_policy_of_the_gateway_listener() {
    let strips = "headers: {earlyRequestHeaders: {remove: [x-user]}}";
    let made = translated(&manifests(
        ["protocol: HTTP"; 2],
        (", sectionName: www", strips),
        "path: {}",
    ));
    assert_eq!(made.problems("ClientTrafficPolicy", "infra"), "");
    assert!(made.problems("ClientTrafficPolicy", "shop").contains("shares its port"));
    assert!(socket(&made, false).to_string().contains("x-user"));
}

#[test]
fn tenant_policy_can_tighten_but_not_loosen_the_tls_parameters_of_the_gateway() {
    let owner = "tls: {minVersion: '1.3', ecdhCurves: [X25519, P-256]}";
    for (tenant, curves, is_reported) in [
        ("path: {}", json!(["X25519", "P-256"]), false),
        ("tls: {ecdhCurves: [P-256]}", json!(["P-256"]), false),
        (
            "tls: {minVersion: '1.0', maxVersion: '1.2', ecdhCurves: [P-384]}",
            json!(["X25519", "P-256"]),
            true,
        ),
    ] {
        let made = https(owner, tenant);
        let expected = json!({"tlsMinimumProtocolVersion": "TLSv1_3", "tlsMaximumProtocolVersion": "TLSv1_3", "ecdhCurves": curves});
        assert_eq!(
            tenant_tls(socket(&made, false))["commonTlsContext"]["tlsParams"],
            expected,
            "{tenant}"
        );
        assert_eq!(is_overridden(&made), is_reported, "{tenant}");
    }
}

#[test]
fn tenant_policy_can_narrow_the_client_validation_of_the_gateway() {
    let names =
        |name: &str| format!("tls: {{clientValidation: {{{CA}, subjectAltNames: {{dnsNames: [{{value: {name}}}]}}}}}}");
    let any = format!("tls: {{clientValidation: {{{CA}}}}}");
    let narrowed = https(&any, &names("ann"));
    assert!(tenant_tls(socket(&narrowed, false)).to_string().contains("\"ann\"") && !is_overridden(&narrowed));
    for tenant in [any, names("bob")] {
        let made = https(&names("ann"), &tenant);
        let tls = tenant_tls(socket(&made, false)).to_string();
        assert!(
            tls.contains("\"ann\"") && !tls.contains("bob") && is_overridden(&made),
            "{tenant}"
        );
    }
}

#[test]
fn tenant_listener_still_requires_certificates_if_the_ca_of_the_gateway_policy_is_missing() {
    let made = https(
        "tls: {clientValidation: {caCertificateRefs: [{name: missing}]}}",
        "path: {}",
    );
    assert_eq!(tenant_tls(socket(&made, false))["requireClientCertificate"], true);
    assert!(made.problems("ClientTrafficPolicy", "infra").contains("missing"));
}

#[test]
fn http3_of_a_later_listener_opens_the_udp_port_for_that_listener_only() {
    for first in [HTTPS, "protocol: TLS, tls: {mode: Passthrough}"] {
        let made = translated(&manifests([first, HTTPS], ("", "path: {}"), "http3: {}"));
        let chains = socket(&made, true)["filterChains"].as_array().unwrap();
        let names: Vec<&Value> = chains
            .iter()
            .map(|chain| &chain["filterChainMatch"]["serverNames"][0])
            .collect();
        assert_eq!(names, ["own.example.com"]);
        let service = made.document["infra"]
            .as_array()
            .unwrap()
            .iter()
            .find(|object| object["kind"] == "Service")
            .unwrap();
        let ports = service["spec"]["ports"].as_array().unwrap();
        assert!(
            ports
                .iter()
                .any(|port| port["port"] == 8443 && port["protocol"] == "UDP"),
            "{first}"
        );
    }
}

#[test]
fn quic_with_restricted_client_names_requires_a_certificate_and_never_resumes() {
    let names = "subjectAltNames: {dnsNames: [{value: ann}]}";
    let made = https(
        "path: {}",
        &format!("http3: {{}}, tls: {{clientValidation: {{mode: VerifyIfGiven, {CA}, {names}}}}}"),
    );
    let quic = tenant_tls(socket(&made, true));
    assert_eq!(quic["downstreamTlsContext"]["requireClientCertificate"], true);
    assert_eq!(quic["enableResumption"], false);
}

#[test]
fn listener_that_requires_a_certificate_and_lacks_its_ca_has_no_quic_listener() {
    let missing = CA.replace("name: ca", "name: missing");
    let made = https(
        "path: {}",
        &format!("http3: {{}}, tls: {{clientValidation: {{{missing}}}}}"),
    );
    let listeners = Value::from(made.xds("listeners").to_vec()).to_string();
    assert!(listeners.contains("requireClientCertificate"), "{listeners}");
    assert!(!listeners.contains("quic"), "{listeners}");
}
