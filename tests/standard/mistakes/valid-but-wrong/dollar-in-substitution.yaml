mistake: The substitution refers to a capture group as nginx does
edit: {right: '/v2/\1', wrong: '/v2/$1'}
answer:
  layer: IR
  code: EGX-2232
  severity: warning
  object: HTTPRouteFilter shop/rewrite
  field: spec.urlRewrite.path.replaceRegexMatch.substitution
  says: "literal `$1`"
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
  urlRewrite: {path: {type: ReplaceRegexMatch, replaceRegexMatch: {pattern: "^/(.*)", substitution: '/v2/\1'}}}
