mistake: The policy misspells the Route name, so the Route is unprotected
edit: {in: SecurityPolicy shop/guard, right: "name: checkout}", wrong: "name: chekout}"}
ask: SecurityPolicy shop/guard
answer:
  layer: attachment
  code: EGX-1108
  severity: warning
  object: SecurityPolicy shop/guard
  field: spec.targetRefs[0].name
---
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: SecurityPolicy
metadata: {name: guard, namespace: shop}
spec:
  targetRefs: [{group: gateway.networking.k8s.io, kind: HTTPRoute, name: checkout}]
  authorization: {defaultAction: Allow, rules: [{action: Deny, principal: {clientCIDRs: [192.0.2.0/24]}}]}
