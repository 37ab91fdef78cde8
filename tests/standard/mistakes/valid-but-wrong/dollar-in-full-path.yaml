mistake: A URLRewrite filter refers to a capture group of the match
edit: {right: /v2/cart, wrong: /v2/$1}
answer:
  layer: IR
  code: EGX-2232
  severity: warning
  object: HTTPRoute shop/checkout
  field: spec.rules[0].filters[0].urlRewrite.path.replaceFullPath
  says: "no capture groups"
repair: by hand
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: checkout, namespace: shop}
spec:
  parentRefs: [{name: edge, namespace: infra}]
  hostnames: [shop.example.com]
  rules:
  - matches: [{path: {type: RegularExpression, value: "/(.*)"}}]
    filters: [{type: URLRewrite, urlRewrite: {path: {type: ReplaceFullPath, replaceFullPath: /v2/cart}}}]
    backendRefs: [{name: cart, port: 80}]
