mistake: X-Real-IP is set before Envoy has detected the client address
edit: {right: "x-protocol, value: '%PROTOCOL%'", wrong: "x-real-ip, value: '%DOWNSTREAM_REMOTE_ADDRESS_WITHOUT_PORT%'"}
answer:
  layer: IR
  code: EGX-2233
  severity: warning
  object: ClientTrafficPolicy infra/clients
  field: spec.headers.earlyRequestHeaders.set[0].value
  says: "address of the load balancer"
repair: by hand
---
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: ClientTrafficPolicy
metadata: {name: clients, namespace: infra}
spec:
  targetRefs: [{group: gateway.networking.k8s.io, kind: Gateway, name: edge}]
  clientIPDetection: {xForwardedFor: {trustedCIDRs: [127.0.0.1/32]}}
  headers:
    earlyRequestHeaders: {set: [{name: x-protocol, value: '%PROTOCOL%'}]}
