mistake: The regular expression for a header has an unclosed parenthesis
edit: {right: "(beta|canary)", wrong: "(beta|canary"}
answer:
  layer: IR
  code: EGX-2204
  object: HTTPRoute shop/checkout
  field: spec.rules[0].matches[0].headers[0].value
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: checkout, namespace: shop}
spec:
  parentRefs: [{name: edge, namespace: infra}]
  hostnames: [shop.example.com]
  rules:
  - matches: [{headers: [{type: RegularExpression, name: x-group, value: "(beta|canary)"}]}]
    backendRefs: [{name: cart, port: 80}]
  - backendRefs: [{name: cart, port: 80}]
