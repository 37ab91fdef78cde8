mistake: No Route matches the redirect target
ask: HTTPRoute shop/start
edit: {right: "FullPath: /cart", wrong: "FullPath: /basket"}
answer:
  layer: IR
  code: EGX-2214
  severity: warning
  object: HTTPRoute shop/start
  field: spec.rules[0].filters[0].requestRedirect
  says: "no Route matches"
repair: by hand
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: start, namespace: shop}
spec:
  parentRefs: [{name: edge, namespace: infra, sectionName: web}]
  hostnames: [shop.example.com]
  rules:
  - matches: [{path: {type: Exact, value: /}}]
    filters: [{type: RequestRedirect, requestRedirect: {path: {type: ReplaceFullPath, replaceFullPath: /cart}}}]
