mistake: An ExternalAuth filter lists no header of the service's response
edit: {right: "[x-user]", wrong: "[]"}
answer:
  layer: IR
  code: EGX-2240
  severity: warning
  advises: "x-user"
  object: HTTPRoute shop/checkout
  field: spec.rules[0].filters[0].externalAuth.http.allowedResponseHeaders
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
    - type: ExternalAuth
      externalAuth: {protocol: HTTP, backendRef: {name: cart, port: 80}, http: {allowedResponseHeaders: [x-user]}}
    backendRefs: [{name: cart, port: 80}]
