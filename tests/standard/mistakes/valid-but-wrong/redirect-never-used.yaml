mistake: A Route without sectionName takes the requests of the HTTPS redirect
base: https
edit: {right: "infra, sectionName: secure}", wrong: "infra}"}
answer:
  layer: IR
  code: EGX-2234
  severity: warning
  object: HTTPRoute shop/checkout
  field: spec.parentRefs[0]
  says: "bypasses the HTTPS redirect of HTTPRoute shop/to-https"
request: https://shop.example.com:8443/cart
repair: by hand
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: checkout, namespace: shop}
spec:
  parentRefs: [{name: edge, namespace: infra, sectionName: secure}]
  hostnames: [shop.example.com]
  rules:
  - backendRefs: [{name: cart, port: 80}]
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: to-https, namespace: shop}
spec:
  parentRefs: [{name: edge, namespace: infra, sectionName: web}]
  rules:
  - filters: [{type: RequestRedirect, requestRedirect: {scheme: https, port: 8443, statusCode: 301}}]
---
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: {name: edge, namespace: infra}
spec:
  gatewayClassName: eg
  listeners:
  - {name: web, port: 8080, protocol: HTTP, allowedRoutes: {namespaces: {from: All}}}
  - name: secure
    port: 8443
    protocol: HTTPS
    hostname: shop.example.com
    tls: {certificateRefs: [{name: wildcard}]}
    allowedRoutes: {namespaces: {from: All}}
