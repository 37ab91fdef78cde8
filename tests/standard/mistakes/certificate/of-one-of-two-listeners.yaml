mistake: The HTTPS listener's certificate is missing, while the HTTP listener works
base: https
edit: {right: "certificateRefs: [{name: wildcard}]", wrong: "certificateRefs: [{name: wild}]"}
answer:
  layer: IR
  code: EGX-2101
  object: Gateway infra/edge
  field: spec.listeners[1].tls.certificateRefs[0]
request: https://shop.example.com:8443/cart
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
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: checkout, namespace: shop}
spec:
  parentRefs: [{name: edge, namespace: infra}]
  hostnames: [shop.example.com]
  rules: [{backendRefs: [{name: cart, port: 80}]}]
