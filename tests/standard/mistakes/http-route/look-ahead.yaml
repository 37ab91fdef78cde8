mistake: The regular expression uses lookahead, which RE2 doesn't support
edit: {right: "value: /cart.*", wrong: "value: /(?!admin).*"}
answer:
  layer: IR
  code: EGX-2204
  object: HTTPRoute shop/checkout
  field: spec.rules[0].matches[0].path.value
repair: by hand
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: checkout, namespace: shop}
spec:
  parentRefs: [{name: edge, namespace: infra}]
  hostnames: [shop.example.com]
  rules:
  - matches: [{path: {type: RegularExpression, value: /cart.*}}]
    backendRefs: [{name: cart, port: 80}]
