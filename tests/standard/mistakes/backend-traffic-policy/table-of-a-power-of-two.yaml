mistake: The consistent hash table size is a power of two instead of a prime number
edit: {right: "tableSize: 65537", wrong: "tableSize: 65536"}
answer:
  layer: IR
  code: EGX-2211
  severity: warning
  analyze: error
  object: BackendTrafficPolicy shop/sticky
  field: spec.loadBalancer.consistentHash.tableSize
---
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: BackendTrafficPolicy
metadata: {name: sticky, namespace: shop}
spec:
  targetRefs: [{group: gateway.networking.k8s.io, kind: HTTPRoute, name: checkout}]
  loadBalancer: {type: ConsistentHash, consistentHash: {type: SourceIP, tableSize: 65537}}
