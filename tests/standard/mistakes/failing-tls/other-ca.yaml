mistake: The ConfigMap contains the wrong CA certificate
base: vault
edit: {right: "$AUTHORITY", wrong: "$OTHER_AUTHORITY"}
answer:
  layer: warming
  code: EGX-5112
  object: BackendTLSPolicy shop/cart
  field: spec.validation.caCertificateRefs
  says: "isn't signed by a CA"
repair: by hand
---
# Open connections would outlive the change.
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: BackendTrafficPolicy
metadata: {name: rules, namespace: shop}
spec:
  targetRefs: [{group: gateway.networking.k8s.io, kind: HTTPRoute, name: checkout}]
  circuitBreaker: {maxRequestsPerConnection: 1}
