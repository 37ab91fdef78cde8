mistake: Outlier detection has ejected every endpoint
edit: {in: EndpointSlice shop/cart-1, right: "port: 3000", wrong: "port: 3501"}
answer:
  layer: warming
  code: EGX-5103
  object: BackendTrafficPolicy shop/rules
  field: spec.healthCheck.passive
  says: "ejected"
repair: by hand
---
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: BackendTrafficPolicy
metadata: {name: rules, namespace: shop}
spec:
  targetRefs: [{group: gateway.networking.k8s.io, kind: HTTPRoute, name: checkout}]
  healthCheck: {panicThreshold: 0, passive: {consecutive5XxErrors: 1, maxEjectionPercent: 100}}
