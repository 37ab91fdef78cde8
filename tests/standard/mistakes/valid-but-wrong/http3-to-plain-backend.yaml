mistake: HTTP/3 is enabled for a backend without TLS
ask: BackendTrafficPolicy shop/protocol
edit: {in: BackendTrafficPolicy shop/protocol, right: "http1: {}", wrong: "http3: {}"}
answer:
  layer: IR
  code: EGX-2269
  severity: warning
  object: BackendTrafficPolicy shop/protocol
  field: spec.http3
  says: "it has no TLS"
repair: by hand
---
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: BackendTrafficPolicy
metadata: {name: protocol, namespace: shop}
spec:
  targetRefs: [{group: gateway.networking.k8s.io, kind: HTTPRoute, name: checkout}]
  tcpKeepalive: {probes: 3}
  http1: {}
