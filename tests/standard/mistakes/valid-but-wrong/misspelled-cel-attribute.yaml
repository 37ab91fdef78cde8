mistake: The CEL expression of a Deny rule misspells an attribute
edit: {right: request.method, wrong: request.metod}
ask: SecurityPolicy shop/rules
answer:
  layer: IR
  code: EGX-2250
  severity: warning
  object: SecurityPolicy shop/rules
  field: spec.authorization.rules[0].cel
  says: "did you mean request.method"
repair: by hand
---
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: SecurityPolicy
metadata: {name: rules, namespace: shop}
spec:
  targetRefs: [{group: gateway.networking.k8s.io, kind: HTTPRoute, name: checkout}]
  authorization:
    defaultAction: Allow
    rules: [{action: Deny, cel: "request.method == 'POST'"}]
