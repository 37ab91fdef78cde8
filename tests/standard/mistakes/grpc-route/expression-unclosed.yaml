mistake: The regular expression for the gRPC service has an unclosed parenthesis
edit: {in: GRPCRoute shop/calls, right: "(Cart|Till)", wrong: "(Cart|Till"}
ask: GRPCRoute shop/calls
answer:
  layer: attachment
  code: EGX-2204
  object: GRPCRoute shop/calls
  field: spec.rules[0].matches[0].method.service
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
