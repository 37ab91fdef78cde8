mistake: Two TCPRoutes share a listener
base: streams
edit: {in: TCPRoute shop/events, right: "sectionName: more", wrong: "sectionName: queue"}
ask: TCPRoute shop/queue
answer:
  layer: IR
  code: EGX-2210
  object: TCPRoute shop/queue
  field: spec.parentRefs
  line: "parentRefs: [{name: edge, namespace: infra, sectionName: queue}]\n  rules: [{backendRefs: [{name: queue"
repair: by hand
request: tcp://queue:9000/
---
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: {name: edge, namespace: infra}
spec:
  gatewayClassName: eg
  listeners:
  - {name: web, port: 8080, protocol: HTTP, allowedRoutes: {namespaces: {from: All}}}
  - {name: secret, port: 8443, protocol: TLS, tls: {mode: Passthrough}, allowedRoutes: {namespaces: {from: All}}}
  - {name: queue, port: 9000, protocol: TCP, allowedRoutes: {namespaces: {from: All}}}
  - {name: names, port: 9001, protocol: UDP, allowedRoutes: {namespaces: {from: All}}}
  - {name: more, port: 9001, protocol: TCP, allowedRoutes: {namespaces: {from: All}}}
---
apiVersion: gateway.networking.k8s.io/v1
kind: TCPRoute
metadata: {name: events, namespace: shop}
spec:
  parentRefs: [{name: edge, namespace: infra, sectionName: more}]
  rules: [{backendRefs: [{name: queue, port: 5672}]}]
