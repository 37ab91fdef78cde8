mistake: The patch misspells the listener name
edit: {right: "name: infra/edge/web", wrong: "name: infra/edge/wep"}
ask: EnvoyPatchPolicy infra/buffers
answer:
  layer: snapshot
  code: EGX-2211
  object: EnvoyPatchPolicy infra/buffers
  field: spec.jsonPatches[0].name
---
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: EnvoyPatchPolicy
metadata: {name: buffers, namespace: infra}
spec:
  type: JSONPatch
  targetRef: {group: gateway.networking.k8s.io, kind: Gateway, name: edge}
  jsonPatches:
  - type: type.googleapis.com/envoy.config.listener.v3.Listener
    name: infra/edge/web
    operation: {op: add, path: /per_connection_buffer_limit_bytes, value: 65536}
