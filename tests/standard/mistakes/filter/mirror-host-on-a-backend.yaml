mistake: The filter that sets the host of mirrors is on a backendRef instead of its rule
edit:
  right: "{name: cart, port: 80, filters: []}"
  wrong: "{name: cart, port: 80, filters: [{type: ExtensionRef, extensionRef: {group: gateway.envoyproxy.io, kind: HTTPRouteFilter, name: host}}]}"
answer:
  layer: IR
  code: EGX-2245
  severity: warning
  analyze: error
  object: HTTPRoute shop/checkout
  field: spec.rules[0].backendRefs[0].filters[0]
repair: by hand
---
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: HTTPRouteFilter
metadata: {name: host, namespace: shop}
spec:
  requestMirror: {hostname: {type: Backend}}
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: checkout, namespace: shop}
spec:
  parentRefs: [{name: edge, namespace: infra}]
  hostnames: [shop.example.com]
  rules:
  - backendRefs: [{name: cart, port: 80, filters: []}]
