mistake: A glob pattern is used as a regular expression
edit: {right: "value: '/.*[.]js'", wrong: "value: '*.js'"}
answer:
  layer: IR
  code: EGX-2204
  object: HTTPRoute shop/checkout
  field: spec.rules[0].matches[0].path.value
request: http://shop.example.com:8080/cart.js
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: checkout, namespace: shop}
spec:
  parentRefs: [{name: edge, namespace: infra}]
  hostnames: [shop.example.com]
  rules:
  - matches: [{path: {type: RegularExpression, value: '/.*[.]js'}}]
    backendRefs: [{name: cart, port: 80}]
