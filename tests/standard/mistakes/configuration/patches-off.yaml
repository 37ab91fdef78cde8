mistake: An EnvoyPatchPolicy is applied, but the EnvoyPatchPolicy API isn't enabled
edit: {right: "enableEnvoyPatchPolicy: true", wrong: "enableEnvoyPatchPolicy: false"}
ask: EnvoyPatchPolicy infra/buffers
answer:
  layer: IR
  code: EGX-2211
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
