mistake: TLS settings are attached to the HTTP listener
ask: ClientTrafficPolicy infra/rules
base: https
edit: {in: ClientTrafficPolicy infra/rules, right: "sectionName: secure", wrong: "sectionName: web"}
answer:
  layer: IR
  code: EGX-2218
  severity: warning
  object: ClientTrafficPolicy infra/rules
  field: spec.tls
  says: "terminates TLS"
  line: "minVersion"
repair: by hand
---
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: ClientTrafficPolicy
metadata: {name: rules, namespace: infra}
spec:
  targetRefs: [{group: gateway.networking.k8s.io, kind: Gateway, name: edge, sectionName: secure}]
  tls: {minVersion: '1.2'}
  path: {disableMergeSlashes: true}
---
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: {name: edge, namespace: infra}
spec:
  gatewayClassName: eg
  listeners:
  - {name: web, port: 8080, protocol: HTTP, allowedRoutes: {namespaces: {from: All}}}
  - {name: secure, port: 8443, protocol: HTTPS, tls: {certificateRefs: [{name: wildcard}]}}
