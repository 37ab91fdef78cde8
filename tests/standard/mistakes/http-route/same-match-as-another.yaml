mistake: Two Routes match the same requests
edit: {in: HTTPRoute shop/basket, right: "value: /basket", wrong: "value: /cart"}
answer:
  layer: IR
  code: EGX-2210
  object: HTTPRoute shop/checkout
  field: spec.rules[0]
  line: "matches: [{path: {type: PathPrefix, value: /cart}}]"
repair: by hand
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: basket, namespace: shop}
spec:
  parentRefs: [{name: edge, namespace: infra, sectionName: web}]
  hostnames: [shop.example.com]
  rules: [{matches: [{path: {type: PathPrefix, value: /basket}}], backendRefs: [{name: cart, port: 80}]}]
