mistake: The regular expression in the HTTPRouteFilter has an unclosed parenthesis
edit: {right: "^/v1/(.*)", wrong: "^/v1/(.*"}
answer:
  layer: IR
  code: EGX-2204
  object: HTTPRouteFilter shop/rewrite
  field: spec.urlRewrite.path.replaceRegexMatch.pattern
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: checkout, namespace: shop}
spec:
  parentRefs: [{name: edge, namespace: infra}]
  hostnames: [shop.example.com]
  rules:
  - filters: [{type: ExtensionRef, extensionRef: {group: gateway.envoyproxy.io, kind: HTTPRouteFilter, name: rewrite}}]
    backendRefs: [{name: cart, port: 80}]
---
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: HTTPRouteFilter
metadata: {name: rewrite, namespace: shop}
spec:
  urlRewrite: {path: {type: ReplaceRegexMatch, replaceRegexMatch: {pattern: "^/v1/(.*)", substitution: '/\1'}}}
