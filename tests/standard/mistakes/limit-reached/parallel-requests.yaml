mistake: The circuit breaker allows no parallel requests
cluster: true
edit: {right: "Requests: 100", wrong: "Requests: 0"}
answer:
  layer: warming
  code: EGX-5116
  object: BackendTrafficPolicy shop/rules
  field: spec.circuitBreaker.maxParallelRequests
  says: "maxParallelRequests is 0"
---
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: BackendTrafficPolicy
metadata: {name: rules, namespace: shop}
spec:
  targetRefs: [{group: gateway.networking.k8s.io, kind: HTTPRoute, name: checkout}]
  circuitBreaker: {maxParallelRequests: 100}
