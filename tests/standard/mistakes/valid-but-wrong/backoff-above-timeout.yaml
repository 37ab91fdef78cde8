mistake: The backoff before a retry is longer than the request timeout
edit: {right: "backoff: 100ms", wrong: "backoff: 10s"}
answer:
  layer: IR
  code: EGX-2230
  severity: warning
  object: HTTPRoute shop/checkout
  field: spec.rules[0].retry.backoff
  says: "the request timeout of 5s"
  line: "backoff"
repair: by hand
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: checkout, namespace: shop}
spec:
  parentRefs: [{name: edge, namespace: infra, sectionName: web}]
  hostnames: [shop.example.com]
  rules:
  - timeouts: {request: 5s}
    retry: {attempts: 2, backoff: 100ms}
    backendRefs: [{name: cart, port: 80}]
