mistake: A copied rule has the same match as the original
edit: {right: "value: /basket", wrong: "value: /cart"}
answer:
  layer: IR
  code: EGX-2210
  severity: warning
  object: HTTPRoute shop/checkout
  field: spec.rules[1]
repair: by hand
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: checkout, namespace: shop}
spec:
  parentRefs: [{name: edge, namespace: infra, sectionName: web}]
  hostnames: [shop.example.com]
  rules:
  - {matches: [{path: {type: PathPrefix, value: /cart}}], backendRefs: [{name: cart, port: 80}]}
  - {matches: [{path: {type: PathPrefix, value: /basket}}], backendRefs: [{name: cart, port: 80}]}
