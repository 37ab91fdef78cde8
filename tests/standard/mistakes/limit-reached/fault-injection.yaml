mistake: Fault injection is still enabled after a test
cluster: true
edit: {right: "percentage: 0", wrong: "percentage: 100"}
answer:
  layer: warming
  code: EGX-5119
  object: BackendTrafficPolicy shop/rules
  field: spec.faultInjection
  says: "fault injection"
---
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: BackendTrafficPolicy
metadata: {name: rules, namespace: shop}
spec:
  targetRefs: [{group: gateway.networking.k8s.io, kind: HTTPRoute, name: checkout}]
  faultInjection: {abort: {httpStatus: 503, percentage: 0}}
