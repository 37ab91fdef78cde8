mistake: An IP address is used where a CIDR range is required
edit: {in: SecurityPolicy shop/guard, right: "192.0.2.7/32", wrong: "192.0.2.7"}
answer:
  layer: IR
  code: EGX-2211
  live: EGX-9102
  object: SecurityPolicy shop/guard
  field: spec.authorization.rules[0].principal.clientCIDRs[0]
---
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: SecurityPolicy
metadata: {name: guard, namespace: shop}
spec:
  targetRefs: [{group: gateway.networking.k8s.io, kind: HTTPRoute, name: checkout}]
  authorization: {defaultAction: Allow, rules: [{action: Deny, principal: {clientCIDRs: [192.0.2.7/32]}}]}
