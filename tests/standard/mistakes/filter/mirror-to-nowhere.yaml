mistake: Requests are mirrored to a Service that doesn't exist
edit: {right: "{name: cart, port: 80}}}]", wrong: "{name: cart-next, port: 80}}}]"}
answer:
  layer: IR
  code: EGX-2201
  severity: warning
  analyze: error
  object: HTTPRoute shop/checkout
  field: spec.rules[0].filters[0].requestMirror.backendRef.name
  says: "served, but not mirrored"
repair: by hand
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: checkout, namespace: shop}
spec:
  parentRefs: [{name: edge, namespace: infra}]
  hostnames: [shop.example.com]
  rules:
  - filters: [{type: RequestMirror, requestMirror: {backendRef: {name: cart, port: 80}}}]
    backendRefs: [{name: cart, port: 80}]
