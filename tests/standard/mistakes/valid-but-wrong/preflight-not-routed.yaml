mistake: The rule matches GET only, so the CORS policy never sees a preflight request
reported: https://github.com/envoyproxy/gateway/issues/7372
edit: {right: "method: OPTIONS", wrong: "method: PUT"}
answer:
  layer: IR
  code: EGX-2222
  severity: warning
  object: SecurityPolicy shop/rules
  field: spec.cors
  says: "preflight"
  line: "allowOrigins"
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: checkout, namespace: shop}
spec:
  parentRefs: [{name: edge, namespace: infra, sectionName: web}]
  hostnames: [shop.example.com]
  rules:
  - matches: [{path: {value: /cart}, method: GET}, {path: {value: /cart}, method: OPTIONS}]
    backendRefs: [{name: cart, port: 80}]
---
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: SecurityPolicy
metadata: {name: rules, namespace: shop}
spec:
  targetRefs: [{group: gateway.networking.k8s.io, kind: HTTPRoute, name: checkout}]
  cors: {allowOrigins: ['https://app.example.com']}
