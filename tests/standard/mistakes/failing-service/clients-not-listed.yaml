mistake: The allow list doesn't include the clients' network
edit: {right: "0.0.0.0/0", wrong: "203.0.113.0/24"}
answer:
  layer: warming
  code: EGX-5118
  severity: warning
  object: SecurityPolicy shop/rules
  field: spec.authorization
  says: "denies"
repair: by hand
---
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: SecurityPolicy
metadata: {name: rules, namespace: shop}
spec:
  targetRefs: [{group: gateway.networking.k8s.io, kind: HTTPRoute, name: checkout}]
  authorization: {defaultAction: Deny, rules: [{action: Allow, principal: {clientCIDRs: [0.0.0.0/0]}}]}
