mistake: A Gateway relies on a patch, but the EnvoyPatchPolicy API isn't enabled
edit: {right: "enableEnvoyPatchPolicy: true", wrong: "enableEnvoyPatchPolicy: false"}
ask: Gateway infra/edge
answer:
  layer: snapshot
  code: EGX-3104
  severity: warning
  object: EnvoyPatchPolicy infra/buffers
  line: "apiVersion: gateway.envoyproxy.io/v1alpha1\nkind: EnvoyPatchPolicy"
repair: by hand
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
---
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: EnvoyGateway
gateway: {controllerName: gateway.envoyproxy.io/gatewayclass-controller}
provider: {type: Kubernetes}
extensionApis: {enableEnvoyPatchPolicy: true}
