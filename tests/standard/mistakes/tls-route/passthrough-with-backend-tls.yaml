mistake: The Service of a passthrough TLSRoute has a BackendTLSPolicy
reported: https://github.com/kubernetes-sigs/gateway-api/issues/3554
base: streams
edit: {right: "kind: Service, name: queue", wrong: "kind: Service, name: vault"}
ask: TLSRoute shop/vault
answer:
  layer: IR
  code: EGX-2235
  severity: warning
  object: TLSRoute shop/vault
  field: spec.rules[0].backendRefs[0].name
  says: "encrypts passthrough traffic twice"
  line: "name: vault, port: 443"
request: https://vault.example.com:8443/
repair: by hand
---
apiVersion: gateway.networking.k8s.io/v1
kind: BackendTLSPolicy
metadata: {name: encrypted, namespace: shop}
spec:
  targetRefs: [{group: '', kind: Service, name: queue}]
  validation: {hostname: vault.example.com, wellKnownCACertificates: System}
