//! Policies that have every field there is, for tests that no field is forgotten.

use crate::certificates::{TestCa, secret};

/// Specs of ClientTrafficPolicies, documents of YAML, that have all fields between them: some exclude each other.
pub const CLIENT_TRAFFIC_SPECS: &str = include_str!("full-policies/client-traffic-policy.yaml");

/// The objects that these policies refer to from the namespace `infra`: the CA's certificate, its CRL for the hosts
/// `revoked`, and the Secret `infra/shop` for a listener `shop.example.com`.
pub fn referenced_objects(authority: &TestCa, revoked: &[&str]) -> String {
    let indented = |text: String| text.lines().map(|line| format!("    {line}\n")).collect::<String>();
    let (certificate, revoked) = (indented(authority.ca_pem()), indented(authority.crl(revoked)));
    let pair = secret("infra", "shop", &authority.certificate("shop.example.com"));
    format!(
        "
apiVersion: v1
kind: ConfigMap
metadata: {{name: authority, namespace: trust}}
data:
  ca.crt: |
{certificate}
---
apiVersion: v1
kind: Secret
metadata: {{name: authority, namespace: infra}}
stringData:
  ca.crt: |
{certificate}
---
apiVersion: v1
kind: ConfigMap
metadata: {{name: revoked, namespace: trust}}
data:
  ca.crl: |
{revoked}
---
apiVersion: gateway.networking.k8s.io/v1beta1
kind: ReferenceGrant
metadata: {{name: all, namespace: trust}}
spec:
  from:
  - {{group: gateway.envoyproxy.io, kind: ClientTrafficPolicy, namespace: infra}}
  - {{group: gateway.envoyproxy.io, kind: SecurityPolicy, namespace: infra}}
  - {{group: gateway.envoyproxy.io, kind: EnvoyExtensionPolicy, namespace: infra}}
  to: [{{group: '', kind: ConfigMap}}, {{group: '', kind: Secret}}, {{group: '', kind: Service}}]
---
{pair}"
    )
}
