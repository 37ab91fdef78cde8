mistake: The settings for one Gateway are split across two ClientTrafficPolicies
edit: {in: ClientTrafficPolicy infra/paths, right: ", sectionName: web", wrong: ""}
ask: ClientTrafficPolicy infra/paths
answer:
  layer: IR
  code: EGX-2211
  object: ClientTrafficPolicy infra/paths
  field: spec.targetRefs
repair: by hand
---
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: ClientTrafficPolicy
metadata: {name: a-timeouts, namespace: infra}
spec:
  targetRefs: [{group: gateway.networking.k8s.io, kind: Gateway, name: edge}]
  timeout: {http: {requestReceivedTimeout: 30s}}
---
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: ClientTrafficPolicy
metadata: {name: paths, namespace: infra}
spec:
  targetRefs: [{group: gateway.networking.k8s.io, kind: Gateway, name: edge, sectionName: web}]
  path: {disableMergeSlashes: true}
