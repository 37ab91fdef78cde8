mistake: A buffer limit is set for one of two listeners on a port
ask: ClientTrafficPolicy infra/rules
base: https
edit: {in: ClientTrafficPolicy infra/rules, right: "name: edge}", wrong: "name: edge, sectionName: web}"}
request: https://shop.example.com:8443/cart
answer:
  layer: IR
  code: EGX-2221
  severity: warning
  object: ClientTrafficPolicy infra/rules
  field: spec.connection.bufferLimit
  says: "all of port"
  line: "bufferLimit"
repair: by hand
---
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: ClientTrafficPolicy
metadata: {name: rules, namespace: infra}
spec:
  targetRefs: [{group: gateway.networking.k8s.io, kind: Gateway, name: edge}]
  connection: {bufferLimit: 1Mi}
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
    hostname: '*.example.com'
    tls: {certificateRefs: [{name: wildcard}]}
    allowedRoutes: {namespaces: {from: All}}
  - {name: raw, port: 8443, protocol: TLS, hostname: raw.example.net, tls: {mode: Passthrough}}
