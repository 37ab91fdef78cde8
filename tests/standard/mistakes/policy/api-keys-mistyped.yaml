mistake: The policy misspells the name of the API key Secret
edit: {in: SecurityPolicy shop/guard, right: "name: partners", wrong: "name: partnerz"}
ask: SecurityPolicy shop/guard
answer:
  layer: IR
  code: EGX-2211
  object: SecurityPolicy shop/guard
  field: spec.apiKeyAuth.credentialRefs[0]
request: http://shop.example.com:8080/open
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: open, namespace: shop}
spec:
  parentRefs: [{name: edge, namespace: infra}]
  hostnames: [shop.example.com]
  rules:
  - matches: [{path: {type: PathPrefix, value: /open}}]
    backendRefs: [{name: cart, port: 80}]
---
apiVersion: v1
kind: Secret
metadata: {name: partners, namespace: shop}
stringData: {first: a-key-of-the-first}
---
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: SecurityPolicy
metadata: {name: guard, namespace: shop}
spec:
  targetRefs: [{group: gateway.networking.k8s.io, kind: HTTPRoute, name: checkout}]
  apiKeyAuth: {credentialRefs: [{name: partners}], extractFrom: [{headers: [x-api-key]}]}
