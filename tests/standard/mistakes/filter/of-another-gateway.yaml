mistake: The filter refers to a Traefik Middleware
edit:
  right: "group: gateway.envoyproxy.io, kind: HTTPRouteFilter, name: rewrite}"
  wrong: "group: traefik.io, kind: Middleware, name: rewrite}"
answer:
  layer: IR
  code: EGX-2204
  object: HTTPRoute shop/checkout
  field: spec.rules[0].filters[0].extensionRef.kind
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
