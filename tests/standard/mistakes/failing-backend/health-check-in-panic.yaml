mistake: All endpoints fail the health check, and only panic mode keeps requests flowing
edit: {right: "/healthz", wrong: "/status/404"}
answer:
  layer: warming
  code: EGX-5103
  severity: warning
  object: BackendTrafficPolicy shop/rules
  field: spec.healthCheck.active.http.path
  says: "/status/404"
repair: by hand
---
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: BackendTrafficPolicy
metadata: {name: rules, namespace: shop}
spec:
  targetRefs: [{group: gateway.networking.k8s.io, kind: HTTPRoute, name: checkout}]
  healthCheck: {active: {type: HTTP, interval: 100ms, timeout: 20s, unhealthyThreshold: 1, http: {path: /healthz}}}
