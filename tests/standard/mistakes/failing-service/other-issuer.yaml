mistake: The policy's issuer has a trailing slash, but the issuer in the JWTs doesn't
headers: {authorization: Bearer $TOKEN}
edit: {right: "example.com', remote", wrong: "example.com/', remote"}
answer:
  layer: warming
  code: EGX-5118
  severity: warning
  object: SecurityPolicy shop/rules
  field: spec.jwt.providers
  says: "issuer"
repair: by hand
---
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: SecurityPolicy
metadata: {name: rules, namespace: shop}
spec:
  targetRefs: [{group: gateway.networking.k8s.io, kind: HTTPRoute, name: checkout}]
  jwt: {providers: [{name: login, issuer: 'https://issuer.example.com', remoteJWKS: {uri: 'http://10.1.0.4:3008/keys'}}]}
