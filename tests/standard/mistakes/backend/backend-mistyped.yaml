mistake: The Route misspells the Backend name
edit: {right: "kind: Backend, name: outside}", wrong: "kind: Backend, name: outsied}"}
answer:
  layer: IR
  code: EGX-2201
  object: HTTPRoute shop/checkout
  field: spec.rules[0].backendRefs[0].name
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
