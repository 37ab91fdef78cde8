mistake: The Backend has an IP address in a hostname field
edit: {right: "{ip: {address: 10.1.0.4, port: 3000}}", wrong: "{fqdn: {hostname: 10.1.0.4, port: 3000}}"}
answer:
  layer: IR
  code: EGX-2202
  object: Backend shop/outside
  field: spec.endpoints[0].fqdn.hostname
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: checkout, namespace: shop}
spec:
  parentRefs: [{name: edge, namespace: infra}]
  hostnames: [shop.example.com]
  rules:
  - backendRefs: [{group: gateway.envoyproxy.io, kind: Backend, name: outside}]
---
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: Backend
metadata: {name: outside, namespace: shop}
spec: {endpoints: [{ip: {address: 10.1.0.4, port: 3000}}]}
