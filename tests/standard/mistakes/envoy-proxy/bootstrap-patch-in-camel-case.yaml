mistake: A bootstrap patch uses a camelCase field name instead of Envoy's snake_case
edit: {right: "path: /layered_runtime/", wrong: "path: /layeredRuntime/"}
ask: Gateway infra/edge
answer:
  layer: IR
  severity: warning
  code: EGX-6103
  object: EnvoyProxy infra/proxy
  field: spec.bootstrap.jsonPatches[0]
repair: by hand
---
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: {name: edge, namespace: infra}
spec:
  gatewayClassName: eg
  infrastructure:
    parametersRef: {group: gateway.envoyproxy.io, kind: EnvoyProxy, name: proxy}
  listeners:
  - {name: web, port: 8080, protocol: HTTP, allowedRoutes: {namespaces: {from: All}}}
---
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: EnvoyProxy
metadata: {name: proxy, namespace: infra}
spec:
  bootstrap:
    type: JSONPatch
    jsonPatches:
    - {op: replace, path: /layered_runtime/layers/0/name, value: ours}
