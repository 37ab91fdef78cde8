mistake: A Route refers to a Backend that is a Unix domain socket
edit: {right: "{ip: {address: 10.1.0.4, port: 3000}}", wrong: "{unix: {path: /run/cart.sock}}"}
answer:
  layer: IR
  code: EGX-2202
  object: Backend shop/outside
  field: spec.endpoints[0].unix
repair: by hand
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
