mistake: A BackendTrafficPolicy sets timeouts for a Route that doesn't exist
edit: {in: BackendTrafficPolicy shop/patience, right: "name: checkout}", wrong: "name: check-out}"}
ask: BackendTrafficPolicy shop/patience
answer:
  layer: attachment
  code: EGX-1108
  severity: warning
  object: BackendTrafficPolicy shop/patience
  field: spec.targetRefs[0].name
---
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: BackendTrafficPolicy
metadata: {name: patience, namespace: shop}
spec:
  targetRefs: [{group: gateway.networking.k8s.io, kind: HTTPRoute, name: checkout}]
  timeout: {http: {requestTimeout: 20s}}
