mistake: Uploads exceed the request buffer limit
body: 2000
edit: {right: "1Mi", wrong: "1Ki"}
answer:
  layer: warming
  severity: warning
  code: EGX-5117
  object: BackendTrafficPolicy shop/rules
  field: spec.requestBuffer.limit
  says: "1Ki"
---
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: BackendTrafficPolicy
metadata: {name: rules, namespace: shop}
spec:
  targetRefs: [{group: gateway.networking.k8s.io, kind: HTTPRoute, name: checkout}]
  requestBuffer: {limit: 1Mi}
