mistake: A header value has an unescaped percent sign, which starts an Envoy variable
edit: {right: "value: half", wrong: "value: 50%"}
answer:
  layer: IR
  code: EGX-2204
  object: HTTPRoute shop/checkout
  field: spec.rules[0].filters[0].responseHeaderModifier.set[0].value
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: checkout, namespace: shop}
spec:
  parentRefs: [{name: edge, namespace: infra}]
  hostnames: [shop.example.com]
  rules:
  - filters: [{type: ResponseHeaderModifier, responseHeaderModifier: {set: [{name: x-discount, value: half}]}}]
    backendRefs: [{name: cart, port: 80}]
