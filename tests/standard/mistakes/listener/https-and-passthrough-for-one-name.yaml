mistake: An HTTPS and a TLS passthrough listener use the same port and hostname
reported: https://github.com/envoyproxy/gateway/issues/8524
base: https
edit: {right: "hostname: vault.example.com", wrong: "hostname: shop.example.com"}
answer:
  layer: attachment
  code: EGX-1206
  object: Gateway infra/edge
  field: spec.listeners[1].hostname
request: https://shop.example.com:8443/cart
repair: by hand
---
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: {name: edge, namespace: infra}
spec:
  gatewayClassName: eg
  listeners:
  - name: web
    port: 8443
    protocol: HTTPS
    hostname: shop.example.com
    tls: {certificateRefs: [{name: wildcard}]}
    allowedRoutes: {namespaces: {from: All}}
  - {name: vault, port: 8443, protocol: TLS, hostname: vault.example.com, tls: {mode: Passthrough}}
  - {name: plain, port: 8080, protocol: HTTP, hostname: www.example.com}
