mistake: The Gateway uses the unsupported address type NamedAddress
edit: {right: "type: IPAddress", wrong: "type: NamedAddress"}
answer:
  layer: attachment
  code: EGX-1107
  object: Gateway infra/edge
  field: spec.addresses[0].type
---
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: {name: edge, namespace: infra}
spec:
  gatewayClassName: eg
  addresses: [{type: IPAddress, value: 10.1.0.4}]
  listeners:
  - {name: web, port: 8080, protocol: HTTP, allowedRoutes: {namespaces: {from: All}}}
