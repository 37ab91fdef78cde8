mistake: The Gateway's parametersRef misspells the EnvoyProxy name
edit: {right: "kind: EnvoyProxy, name: proxy}", wrong: "kind: EnvoyProxy, name: proxi}"}
ask: Gateway infra/edge
answer:
  layer: attachment
  code: EGX-1107
  severity: warning
  object: Gateway infra/edge
  field: spec.infrastructure.parametersRef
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
spec: {logging: {level: {default: warn}}}
