mistake: One of the policy's two targets is mistyped, so that Route is unprotected
edit: {in: SecurityPolicy shop/guard, right: "name: checkout}", wrong: "name: chekout}"}
ask: SecurityPolicy shop/guard
answer:
  layer: attachment
  code: EGX-1108
  severity: warning
  object: SecurityPolicy shop/guard
  field: spec.targetRefs[1].name
---
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: SecurityPolicy
metadata: {name: guard, namespace: shop}
spec:
  targetRefs:
    - {group: gateway.networking.k8s.io, kind: HTTPRoute, name: returns}
    - {group: gateway.networking.k8s.io, kind: HTTPRoute, name: checkout}
  authorization: {defaultAction: Allow, rules: [{action: Deny, principal: {clientCIDRs: [192.0.2.0/24]}}]}
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: returns, namespace: shop}
spec:
  parentRefs: [{name: edge, namespace: infra}]
  hostnames: [returns.example.com]
  rules: [{backendRefs: [{name: cart, port: 80}]}]
