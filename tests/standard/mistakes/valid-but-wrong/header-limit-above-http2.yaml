mistake: The header limit is above what HTTP/2 accepts in one header
ask: ClientTrafficPolicy infra/clients
edit: {in: ClientTrafficPolicy infra/clients, right: "maxRequestHeaderLimit: 256Ki", wrong: "maxRequestHeaderLimit: 512Ki"}
answer:
  layer: IR
  code: EGX-2270
  severity: warning
  object: ClientTrafficPolicy infra/clients
  field: spec.headers.maxRequestHeaderLimit
  says: "a single header is larger than 256Ki"
repair: by hand
---
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: ClientTrafficPolicy
metadata: {name: clients, namespace: infra}
spec:
  targetRefs: [{group: gateway.networking.k8s.io, kind: Gateway, name: edge}]
  headers:
    maxRequestHeaderLimit: 256Ki
