mistake: The authorization of a TCP listener allows clients by a header
base: streams
ask: TCPRoute shop/queue
edit:
  in: SecurityPolicy infra/rules
  right: "clientCIDRs: [0.0.0.0/0]"
  wrong: "headers: [{name: x-team, values: [blue]}]"
answer:
  layer: IR
  code: EGX-2265
  object: TCPRoute shop/queue
  field: spec.parentRefs[0]
  line: "sectionName: queue"
  says: "refuses all clients"
request: tcp://queue:9000/
repair: by hand
---
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: SecurityPolicy
metadata: {name: rules, namespace: infra}
spec:
  targetRefs: [{group: gateway.networking.k8s.io, kind: Gateway, name: edge, sectionName: queue}]
  authorization:
    rules: [{action: Allow, principal: {clientCIDRs: [0.0.0.0/0]}}]
