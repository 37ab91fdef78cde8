mistake: The policy sends a PROXY protocol header to a backend that doesn't expect one
edit: {right: "useClientProtocol: true", wrong: "proxyProtocol: {version: V1}"}
answer:
  layer: warming
  code: EGX-5110
  object: BackendTrafficPolicy shop/rules
  field: spec.proxyProtocol
  says: PROXY protocol
---
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: BackendTrafficPolicy
metadata: {name: rules, namespace: shop}
spec:
  targetRefs: [{group: gateway.networking.k8s.io, kind: HTTPRoute, name: checkout}]
  useClientProtocol: true
