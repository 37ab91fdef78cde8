mistake: A header modifier changes the Host header
edit: {right: "{name: x-tenant, value: shop}", wrong: "{name: Host, value: shop}"}
answer:
  layer: IR
  code: EGX-2204
  object: HTTPRoute shop/checkout
  field: spec.rules[0].filters[0].requestHeaderModifier.set[0].name
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: checkout, namespace: shop}
spec:
  parentRefs: [{name: edge, namespace: infra}]
  hostnames: [shop.example.com]
  rules:
  - filters: [{type: RequestHeaderModifier, requestHeaderModifier: {set: [{name: x-tenant, value: shop}]}}]
    backendRefs: [{name: cart, port: 80}]
