mistake: The policy targets a Gateway, but is in the Routes' namespace
edit: {in: SecurityPolicy shop/guard, right: "kind: HTTPRoute, name: checkout}", wrong: "kind: Gateway, name: edge}"}
ask: SecurityPolicy shop/guard
answer:
  layer: attachment
  code: EGX-1108
  severity: warning
  object: SecurityPolicy shop/guard
  field: spec.targetRefs[0].name
repair: by hand
---
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: SecurityPolicy
metadata: {name: guard, namespace: shop}
spec:
  targetRefs: [{group: gateway.networking.k8s.io, kind: HTTPRoute, name: checkout}]
  authorization: {defaultAction: Allow, rules: [{action: Deny, principal: {clientCIDRs: [192.0.2.0/24]}}]}
