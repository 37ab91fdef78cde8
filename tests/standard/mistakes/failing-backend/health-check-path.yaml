mistake: The health check requests a path that doesn't exist
cluster: true
edit: {right: "/healthz", wrong: "/status/404"}
answer:
  layer: warming
  code: EGX-5103
  object: BackendTrafficPolicy shop/rules
  field: spec.healthCheck.active.http.path
  says: "status 404"
repair: by hand
---
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: BackendTrafficPolicy
metadata: {name: rules, namespace: shop}
spec:
  targetRefs: [{group: gateway.networking.k8s.io, kind: HTTPRoute, name: checkout}]
  healthCheck: {panicThreshold: 0, active: {type: HTTP, interval: 100ms, timeout: 20s, unhealthyThreshold: 1, http: {path: /healthz}}}
