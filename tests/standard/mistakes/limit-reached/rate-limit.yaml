mistake: The rate limit is per hour instead of per second
edit: {right: "requests: 1000, unit: Second", wrong: "requests: 1, unit: Hour"}
answer:
  layer: warming
  code: EGX-5118
  severity: warning
  object: BackendTrafficPolicy shop/rules
  field: spec.rateLimit
  says: "rate limit"
repair: by hand
---
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: BackendTrafficPolicy
metadata: {name: rules, namespace: shop}
spec:
  targetRefs: [{group: gateway.networking.k8s.io, kind: HTTPRoute, name: checkout}]
  rateLimit: {local: {rules: [{limit: {requests: 1000, unit: Second}}]}}
