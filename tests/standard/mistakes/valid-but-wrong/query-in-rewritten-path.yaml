mistake: A URLRewrite filter adds a query parameter
edit: {right: /v2/cart, wrong: "/cart?version=2"}
answer:
  layer: IR
  code: EGX-2251
  severity: warning
  object: HTTPRoute shop/checkout
  field: spec.rules[0].filters[0].urlRewrite.path.replaceFullPath
  says: "has a `?`"
repair: by hand
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: checkout, namespace: shop}
spec:
  parentRefs: [{name: edge, namespace: infra}]
  hostnames: [shop.example.com]
  rules:
  - filters:
    - {type: URLRewrite, urlRewrite: {path: {type: ReplaceFullPath, replaceFullPath: '/v2/cart'}}}
    backendRefs: [{name: cart, port: 80}]
