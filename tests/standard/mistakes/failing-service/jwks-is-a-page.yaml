mistake: The JWKS URL doesn't return a key set
headers: {authorization: Bearer $TOKEN}
edit: {right: "3008", wrong: "3000"}
answer:
  layer: warming
  code: EGX-5113
  object: SecurityPolicy shop/rules
  field: spec.jwt.providers[0].remoteJWKS.uri
  says: "parsed"
repair: by hand
---
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: SecurityPolicy
metadata: {name: rules, namespace: shop}
spec:
  targetRefs: [{group: gateway.networking.k8s.io, kind: HTTPRoute, name: checkout}]
  jwt: {providers: [{name: login, issuer: 'https://issuer.example.com', remoteJWKS: {uri: 'http://10.1.0.4:3008/keys'}}]}
