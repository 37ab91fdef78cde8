//! Policy references to other namespaces need a ReferenceGrant. Without one, the status doesn't reveal whether the
//! target exists.

use gateway_pipeline_tests::certificates::{TestCa, config_map, secret};
use gateway_pipeline_tests::manifests::{GATEWAY, http_route, service};
use gateway_pipeline_tests::pipeline::Pipeline;

/// Each kind of reference.
const REFERENCES: &[(&str, &str)] = &[
    ("SecurityPolicy", "basicAuth: {users: SECRET}"),
    (
        "SecurityPolicy",
        "apiKeyAuth: {credentialRefs: [SECRET], extractFrom: [{headers: [x-key]}]}",
    ),
    (
        "SecurityPolicy",
        "oidc: {clientID: a, clientSecret: SECRET, provider: {ISSUER}}",
    ),
    (
        "SecurityPolicy",
        "oidc: {clientIDRef: SECRET, clientSecret: {name: client}, provider: {ISSUER}}",
    ),
    (
        "SecurityPolicy",
        "oidc: {clientID: a, clientSecret: {name: client}, provider: {ISSUER, backendRefs: SERVICE}}",
    ),
    (
        "SecurityPolicy",
        "jwt: {providers: [{name: a, remoteJWKS: {uri: 'http://it/keys', backendRefs: SERVICE}}]}",
    ),
    ("SecurityPolicy", "extAuth: {http: {backendRefs: SERVICE}}"),
    ("SecurityPolicy", "extAuth: {grpc: {backendRefs: SERVICE}}"),
    (
        "SecurityPolicy",
        "extAuth: {grpc: {backendRefs: [{group: gateway.envoyproxy.io, kind: Backend, name: it, namespace: other}]}}",
    ),
    ("EnvoyExtensionPolicy", "extProc: [{backendRefs: SERVICE}]"),
    (
        "EnvoyExtensionPolicy",
        "wasm: [{code: {type: Image, image: {url: '127.0.0.1:1/a:v1', pullSecretRef: SECRET}}}]",
    ),
    (
        "EnvoyExtensionPolicy",
        "wasm: [{code: {type: HTTP, http: {url: 'https://127.0.0.1:1/a', tls: {caCertificateRef: SECRET}}}}]",
    ),
];

const ISSUER: &str =
    "issuer: 'https://a.example', authorizationEndpoint: 'https://a.example/a', tokenEndpoint: 'https://a.example/t'";

const OWN: &str = "
{apiVersion: v1, kind: Secret, metadata: {name: client, namespace: shop}, stringData: {client-secret: a}}
---
{apiVersion: v1, kind: Secret, metadata: {name: envoy-oidc-hmac, namespace: envoy-gateway-system}, stringData: {hmac-secret: a}}";

const TARGETS: &str = "
apiVersion: v1
kind: Secret
metadata: {name: it, namespace: other}
stringData: {.htpasswd: 'ann:{SHA}5en6G6MezRroT3XKqkdPOmY/BfQ=', client-id: a, client-secret: b}
---
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: Backend
metadata: {name: it, namespace: other}
spec: {endpoints: [{ip: {address: 10.0.0.3, port: 80}}]}";

const GRANT: &str = "
apiVersion: gateway.networking.k8s.io/v1
kind: ReferenceGrant
metadata: {name: all, namespace: other}
spec:
  from:
  - {group: gateway.envoyproxy.io, kind: SecurityPolicy, namespace: shop}
  - {group: gateway.envoyproxy.io, kind: EnvoyExtensionPolicy, namespace: shop}
  to: [{group: '', kind: Secret}, {group: '', kind: Service}, {group: gateway.envoyproxy.io, kind: Backend}]";

/// The route `pNUMBER` with its policy.
fn with_policy(number: usize, kind: &str, spec: &str) -> String {
    let spec = spec
        .replace("SECRET", "{name: it, namespace: other}")
        .replace("SERVICE", "[{name: it, namespace: other, port: 80}]")
        .replace("ISSUER", ISSUER);
    let route = http_route(
        &format!("p{number}"),
        "  rules: [{backendRefs: [{name: cart, port: 80}]}]",
    );
    format!(
        "{route}---
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: {kind}
metadata: {{name: p{number}, namespace: shop}}
spec:
  targetRefs: [{{group: gateway.networking.k8s.io, kind: HTTPRoute, name: p{number}}}]
  {spec}
---"
    )
}

#[test]
fn policy_references_across_namespaces_work_only_while_granted() {
    let policies: String = REFERENCES
        .iter()
        .enumerate()
        .map(|(number, reference)| with_policy(number, reference.0, reference.1))
        .collect();
    let mut pipeline = Pipeline::new(&[
        GATEWAY,
        &service("shop", "cart", &[("10.0.0.1", 8080)]),
        &(policies + OWN),
    ]);
    let statuses = |pipeline: &Pipeline| -> Vec<String> {
        REFERENCES
            .iter()
            .enumerate()
            .map(|(number, reference)| pipeline.status(reference.0, &format!("shop/p{number}")).to_string())
            .collect()
    };
    let without_targets = statuses(&pipeline);
    assert!(
        without_targets.iter().all(|status| status.contains("ReferenceGrant")),
        "{without_targets:#?}"
    );
    let target = service("other", "it", &[("10.0.0.2", 8080)]);
    pipeline.write("other.yaml", &[TARGETS, &target, GRANT]);
    // The Secret lacks the keys for Wasm. That error shows that it is read, and nothing is fetched.
    let is_read = |status: &String| {
        !status.contains("False") || (status.contains("spec.wasm") && status.contains("other/it has no"))
    };
    let granted = statuses(&pipeline);
    assert!(granted.iter().all(is_read), "{granted:#?}");
    pipeline.write("other.yaml", &[TARGETS, &target]);
    assert_eq!(statuses(&pipeline), without_targets);
}

#[test]
fn client_ca_in_another_namespace_needs_a_reference_grant() {
    let ca = TestCa::new();
    let gateway = GATEWAY.replace(
        "protocol: HTTP,",
        "protocol: HTTPS, tls: {certificateRefs: [{name: own}]},",
    );
    let policy = "apiVersion: gateway.envoyproxy.io/v1alpha1
kind: ClientTrafficPolicy
metadata: {name: it, namespace: infra}
spec:
  targetRefs: [{group: gateway.networking.k8s.io, kind: Gateway, name: edge}]
  tls: {clientValidation: {caCertificateRefs: [{kind: ConfigMap, name: it, namespace: other}]}}";
    let mut pipeline = Pipeline::new(&[&gateway, policy, &secret("infra", "own", &ca.certificate("a.example"))]);
    let statuses = |pipeline: &Pipeline| pipeline.status("ClientTrafficPolicy", "infra/it").to_string();
    let without_target = statuses(&pipeline);
    assert!(without_target.contains("ReferenceGrant"), "{without_target}");
    let grant = GRANT.replace(
        "SecurityPolicy, namespace: shop",
        "ClientTrafficPolicy, namespace: infra",
    );
    let target = config_map("other", "it", &ca);
    pipeline.write(
        "other.yaml",
        &[&target, &grant.replace("kind: Secret", "kind: ConfigMap")],
    );
    let granted = statuses(&pipeline);
    assert!(!granted.contains("False"), "{granted}");
    pipeline.write("other.yaml", &[&target]);
    assert_eq!(statuses(&pipeline), without_target);
}
