mistake: The policy misspells the listener name
edit: {in: ClientTrafficPolicy infra/paths, right: "sectionName: web", wrong: "sectionName: wep"}
ask: ClientTrafficPolicy infra/paths
answer:
  layer: IR
  code: EGX-2211
  object: ClientTrafficPolicy infra/paths
  field: spec.targetRefs
---
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: ClientTrafficPolicy
metadata: {name: paths, namespace: infra}
spec:
  targetRefs: [{group: gateway.networking.k8s.io, kind: Gateway, name: edge, sectionName: web}]
  path: {disableMergeSlashes: true}
