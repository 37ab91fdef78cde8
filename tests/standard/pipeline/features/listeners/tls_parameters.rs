//! TLS versions, ciphers, curves, client certificates and OCSP staples, towards clients and towards backends.

use gateway_pipeline_tests::certificates::{CertAndKey, TestCa, secret};
use gateway_pipeline_tests::checkout::{
    TO_BACKEND, TO_CART, checkout, envoy_cluster, envoy_resource, fqdn_backend, gateway_policy,
    gateway_with_envoy_proxy, translate,
};
use gateway_pipeline_tests::contains::assert_contains;
use gateway_pipeline_tests::manifests::GATEWAY;
use rcgen::{CertificateParams, KeyPair, SerialNumber};

/// An OCSP response for the serial number 7, in base64.
const OCSP_STAPLE: &str = "\
MIHvCgEAoIHpMIHmBgkrBgEFBQcwAQEEgdgwgdUwfKIWBBSltPYKA0tR8bApbD033Qe15auN1RgPMjAyNjEyMjcxMTA1MTlaMFEwTzA6MAkGBS\
sOAwIaBQAEFC9OUBByjbfrHQJOaigG/MMCNNGuBBSltPYKA0tR8bApbD033Qe15auN1QIBB4AAGA8yMDI2MTIyNzExMDUxOVowCgYIKoZIzj0E\
AwIDSQAwRgIhAKjDA/gbebtVpAQQKDIPlQzwGtJ2lPN8LvC/0cHOeTdqAiEA8Sbr0EtXSjdEG88tcfFVVRanX+ynTFuNc8viJaWOEvw=";

const PARAMETERS: &str = "minVersion: '1.1', maxVersion: '1.2', ciphers: [ECDHE-ECDSA-AES256-GCM-SHA384], \
    ecdhCurves: [P-384], signatureAlgorithms: [ecdsa_secp256r1_sha256], alpnProtocols: [http/1.1]";

/// The members of Envoy's `commonTlsContext` for [`PARAMETERS`].
const IN_ENVOY: &str = "alpnProtocols: [http/1.1], tlsParams: {tlsMinimumProtocolVersion: TLSv1_1, \
    tlsMaximumProtocolVersion: TLSv1_2, cipherSuites: [ECDHE-ECDSA-AES256-GCM-SHA384], ecdhCurves: [P-384], \
    signatureAlgorithms: [ecdsa_secp256r1_sha256]}";

const BACKEND_TLS: &str = "wellKnownCACertificates: System, sni: cart.example.com";

fn tls_secret(namespace: &str, name: &str) -> String {
    secret(namespace, name, &TestCa::new().certificate("shop.example.com"))
}

/// The Gateway, whose listener terminates TLS with the Secret `infra/web`.
fn terminating_gateway(protocol: &str) -> String {
    let tls = "tls: {mode: Terminate, certificateRefs: [{name: web}]}";
    GATEWAY.replace("protocol: HTTP,", &format!("protocol: {protocol}, {tls},"))
}

/// The Gateway, whose EnvoyProxy has [`PARAMETERS`] and this client certificate for backends.
fn gateway_with_backend_tls(certificate_ref: &str) -> String {
    gateway_with_envoy_proxy(&format!(
        "backendTLS: {{clientCertificateRef: {{{certificate_ref}}}, {PARAMETERS}}}"
    ))
}

/// A cluster whose `commonTlsContext` has these members.
fn cluster_with_tls(members: &str) -> String {
    format!("transportSocketMatches: [{{transportSocket: {{typedConfig: {{commonTlsContext: {{{members}}}}}}}}}]")
}

#[test]
fn client_policy_sets_tls_parameters_and_session_resumption_of_an_https_listener() {
    let resumption = ", session: {resumption: {stateless: {}, stateful: {}}}";
    for (session, disabled) in [("", "true"), (resumption, "null")] {
        let policy = gateway_policy("ClientTrafficPolicy", &format!("tls: {{{PARAMETERS}{session}}}"));
        let output = translate(&[
            &terminating_gateway("HTTPS"),
            &tls_secret("infra", "web"),
            &checkout(TO_CART),
            &policy,
        ]);
        let expected = format!(
            "
filterChains:
- transportSocket:
    typedConfig:
      commonTlsContext: {{{IN_ENVOY}}}
      disableStatefulSessionResumption: {disabled}
      disableStatelessSessionResumption: {disabled}"
        );
        assert_contains(envoy_resource(&output, "listeners", "infra/edge/http"), &expected);
    }
}

#[test]
fn client_policy_sets_tls_parameters_and_connection_settings_of_a_tls_listener() {
    let connection = "tcpKeepalive: {probes: 4}, connection: {bufferLimit: 64Ki, connectionLimit: {value: 9}}, \
        timeout: {tcp: {idleTimeout: 90s}}";
    let policy = gateway_policy("ClientTrafficPolicy", &format!("tls: {{{PARAMETERS}}}, {connection}"));
    let route = checkout(TO_CART).replace("HTTPRoute", "TCPRoute");
    let output = translate(&[
        &terminating_gateway("TLS"),
        &tls_secret("infra", "web"),
        &route,
        &policy,
    ]);
    let expected = format!(
        "
perConnectionBufferLimitBytes: 65536
socketOptions: [{{intValue: '1'}}, {{intValue: '4'}}]
filterChains:
- transportSocket: {{typedConfig: {{commonTlsContext: {{{IN_ENVOY}}}}}}}
  filters:
  - typedConfig: {{maxConnections: '9'}}
  - typedConfig: {{cluster: tcproute/shop/checkout/rule/-1, idleTimeout: 90s}}"
    );
    assert_contains(envoy_resource(&output, "listeners", "infra/edge/http"), &expected);
}

#[test]
fn envoy_proxy_sets_tls_parameters_and_client_certificate_for_backends() {
    let backend = fqdn_backend(&format!("tls: {{{BACKEND_TLS}}}"));
    let gateway = gateway_with_backend_tls("name: web");
    let output = translate(&[&gateway, &tls_secret("infra", "web"), &checkout(TO_BACKEND), &backend]);
    let expected = format!("{IN_ENVOY}, tlsCertificateSdsSecretConfigs: [{{name: infra/web}}]");
    assert_contains(envoy_cluster(&output), &cluster_with_tls(&expected));
}

#[test]
fn backend_tls_fields_override_those_of_the_envoy_proxy_one_by_one() {
    let own = "maxVersion: '1.3', alpnProtocols: [h2], clientCertificateRef: {name: own}";
    let output = translate(&[
        &gateway_with_backend_tls("name: web"),
        &tls_secret("infra", "web"),
        &tls_secret("shop", "own"),
        &checkout(TO_BACKEND),
        &fqdn_backend(&format!("tls: {{{BACKEND_TLS}, {own}}}")),
    ]);
    let expected = "alpnProtocols: [h2], tlsCertificateSdsSecretConfigs: [{name: shop/own}], \
        tlsParams: {tlsMinimumProtocolVersion: TLSv1_1, tlsMaximumProtocolVersion: TLSv1_3, ecdhCurves: [P-384]}";
    assert_contains(envoy_cluster(&output), &cluster_with_tls(expected));
}

#[test]
fn missing_or_cross_namespace_client_certificate_of_an_envoy_proxy_fails_closed() {
    let backend = fqdn_backend(&format!("tls: {{{BACKEND_TLS}}}"));
    for reference in ["name: gone", "name: own, namespace: shop"] {
        let gateway = gateway_with_backend_tls(reference);
        let output = translate(&[&gateway, &tls_secret("shop", "own"), &checkout(TO_BACKEND), &backend]);
        assert_eq!(output.responses(), [Some(500)], "{reference}");
        let problems = output.problems("HTTPRoute", "checkout");
        assert!(
            problems.contains("ResolvedRefs=False InvalidBackendTLS"),
            "{reference}: {problems}"
        );
    }
}

#[test]
fn ocsp_staple_of_a_listener_certificate_is_in_its_sds_secret() {
    let key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap();
    let mut params = CertificateParams::new(vec!["shop.example.com".to_owned()]).unwrap();
    params.serial_number = Some(SerialNumber::from_slice(&[7]));
    let pair = CertAndKey {
        certificate: params.self_signed(&key).unwrap().pem(),
        key: key.serialize_pem(),
    };
    let stapled = format!(
        "{}data: {{tls.ocsp-staple: '{OCSP_STAPLE}'}}",
        secret("infra", "web", &pair)
    );
    let output = translate(&[&terminating_gateway("HTTPS"), &stapled, &checkout(TO_CART)]);
    let expected = format!("tlsCertificate: {{ocspStaple: {{inlineBytes: '{OCSP_STAPLE}'}}}}");
    assert_contains(envoy_resource(&output, "secrets", "infra/web"), &expected);
}
