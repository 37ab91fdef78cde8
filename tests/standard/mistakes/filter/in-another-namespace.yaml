mistake: The HTTPRouteFilter is in the Gateway's namespace instead of the Route's
edit: {right: "{name: rewrite, namespace: shop}", wrong: "{name: rewrite, namespace: infra}"}
answer:
  layer: IR
  code: EGX-2205
  object: HTTPRoute shop/checkout
  field: spec.rules[0].filters[0].extensionRef.name
  line: "name: rewrite}}"
repair: by hand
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
