mistake: A Route's policy for CORS replaces the Gateway's allow list
edit: {right: "  mergeType: StrategicMerge\n  cors:", wrong: "  cors:"}
answer:
  layer: IR
  code: EGX-2229
  severity: warning
  object: SecurityPolicy shop/browsers
  field: spec.cors
  says: "overrides SecurityPolicy infra/office"
---
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: SecurityPolicy
metadata: {name: office, namespace: infra}
spec:
  targetRefs: [{group: gateway.networking.k8s.io, kind: Gateway, name: edge}]
  authorization: {rules: [{action: Allow, principal: {clientCIDRs: [10.0.0.0/8, 127.0.0.0/8]}}]}
---
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: SecurityPolicy
metadata: {name: browsers, namespace: shop}
spec:
  targetRefs: [{group: gateway.networking.k8s.io, kind: HTTPRoute, name: checkout}]
  mergeType: StrategicMerge
  cors: {allowOrigins: ['https://www.example.com']}
