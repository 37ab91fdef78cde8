mistake: The GRPCRoute misspells the Service name
edit: {in: GRPCRoute shop/calls, right: "name: cart,", wrong: "name: crat,"}
ask: GRPCRoute shop/calls
answer:
  layer: IR
  code: EGX-2201
  object: GRPCRoute shop/calls
  field: spec.rules[0].backendRefs[0].name
---
apiVersion: gateway.networking.k8s.io/v1
kind: GRPCRoute
metadata: {name: calls, namespace: shop}
spec:
  parentRefs: [{name: edge, namespace: infra, sectionName: web}]
  hostnames: [calls.example.com]
  rules:
  - matches: [{method: {type: RegularExpression, service: "shop[.](Cart|Till)"}}]
    backendRefs: [{name: cart, port: 80}]
