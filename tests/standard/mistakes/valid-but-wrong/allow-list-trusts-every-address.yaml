mistake: An address allow list is on a listener that trusts X-Forwarded-For from every address
edit: {right: "trustedCIDRs: [10.0.0.0/8]", wrong: "trustedCIDRs: [0.0.0.0/0]"}
answer:
  layer: IR
  code: EGX-2227
  severity: warning
  object: ClientTrafficPolicy infra/clients
  field: spec.clientIPDetection.xForwardedFor.trustedCIDRs
  says: "can choose its address"
repair: by hand
---
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: ClientTrafficPolicy
metadata: {name: clients, namespace: infra}
spec:
  targetRefs: [{group: gateway.networking.k8s.io, kind: Gateway, name: edge}]
  clientIPDetection: {xForwardedFor: {trustedCIDRs: [10.0.0.0/8]}}
---
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: SecurityPolicy
metadata: {name: rules, namespace: shop}
spec:
  targetRefs: [{group: gateway.networking.k8s.io, kind: HTTPRoute, name: checkout}]
  authorization:
    defaultAction: Deny
    rules: [{action: Allow, principal: {clientCIDRs: [127.0.0.0/8]}}]
