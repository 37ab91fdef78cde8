mistake: An HTTP and an HTTPS listener use the same port
reported: https://github.com/nginx/nginx-gateway-fabric/pull/745
base: https
edit: {right: "port: 8443", wrong: "port: 8080"}
answer:
  layer: attachment
  code: EGX-1206
  object: Gateway infra/edge
  field: spec.listeners[1].port
request: http://shop.example.com:8080/cart
repair: by hand
---
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: {name: edge, namespace: infra}
spec:
  gatewayClassName: eg
  listeners:
  - {name: web, port: 8080, protocol: HTTP, allowedRoutes: {namespaces: {from: All}}}
  - name: safe
    port: 8443
    protocol: HTTPS
    tls: {certificateRefs: [{name: wildcard}]}
    allowedRoutes: {namespaces: {from: All}}
