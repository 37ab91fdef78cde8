mistake: A claim moves requests to a Route whose Lua script the first Route lacks
reported: https://github.com/envoyproxy/gateway/issues/8716
ask: EnvoyExtensionPolicy shop/staff
edit: {right: "recomputeRoute: false", wrong: "recomputeRoute: true"}
headers: {authorization: Bearer $TOKEN}
answer:
  layer: IR
  code: EGX-2264
  severity: warning
  object: EnvoyExtensionPolicy shop/staff
  field: spec.lua
  says: "get 403"
  line: "lua:"
repair: by hand
---
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: SecurityPolicy
metadata: {name: tokens, namespace: shop}
spec:
  targetRefs: [{group: gateway.networking.k8s.io, kind: HTTPRoute, name: checkout}]
  jwt:
    providers:
    - name: login
      remoteJWKS: {uri: 'http://10.1.0.4:3008/keys'}
      claimToHeaders: [{claim: group, header: x-group}]
      recomputeRoute: false
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: staff, namespace: shop}
spec:
  parentRefs: [{name: edge, namespace: infra, sectionName: web}]
  hostnames: [shop.example.com]
  rules:
  - matches: [{path: {value: /cart}, headers: [{name: x-group, value: staff}]}]
    backendRefs: [{name: cart, port: 80}]
---
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: EnvoyExtensionPolicy
metadata: {name: staff, namespace: shop}
spec:
  targetRefs: [{group: gateway.networking.k8s.io, kind: HTTPRoute, name: staff}]
  lua: [{type: Inline, inline: 'function envoy_on_request(handle) handle:headers():remove("cookie") end'}]
