mistake: The HTTPS redirect uses port 443, but the listener uses another port
ask: HTTPRoute shop/start
base: https
edit: {right: "scheme: https, port: 8443", wrong: "scheme: https"}
answer:
  layer: IR
  code: EGX-2214
  severity: warning
  object: HTTPRoute shop/start
  field: spec.rules[0].filters[0].requestRedirect
  says: "port 443"
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: start, namespace: shop}
spec:
  parentRefs: [{name: edge, namespace: infra, sectionName: web}]
  hostnames: [shop.example.com]
  rules:
  - matches: [{path: {type: Exact, value: /}}]
    filters: [{type: RequestRedirect, requestRedirect: {scheme: https, port: 8443}}]
---
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: {name: edge, namespace: infra}
spec:
  gatewayClassName: eg
  listeners:
  - {name: web, port: 8080, protocol: HTTP, allowedRoutes: {namespaces: {from: All}}}
  - {name: secure, port: 8443, protocol: HTTPS, tls: {certificateRefs: [{name: wildcard}]}}
