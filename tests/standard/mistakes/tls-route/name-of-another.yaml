mistake: Two TLSRoutes have the same hostname
base: streams
edit: {in: TLSRoute shop/safe, right: "[safe.example.com]", wrong: "[vault.example.com]"}
ask: TLSRoute shop/vault
answer:
  layer: IR
  code: EGX-2210
  object: TLSRoute shop/vault
  field: spec.parentRefs
  line: "parentRefs: [{name: edge, namespace: infra, sectionName: secret}]"
repair: by hand
request: https://vault.example.com:8443/
---
apiVersion: gateway.networking.k8s.io/v1
kind: TLSRoute
metadata: {name: safe, namespace: shop}
spec:
  parentRefs: [{name: edge, namespace: infra, sectionName: secret}]
  hostnames: [safe.example.com]
  rules: [{backendRefs: [{name: vault, port: 443}]}]
