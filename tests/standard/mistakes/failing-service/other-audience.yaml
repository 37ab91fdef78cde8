mistake: The policy requires an audience that the JWTs don't have
headers: {authorization: Bearer $TOKEN}
edit: {right: "name: login,", wrong: "name: login, audiences: [bank],"}
answer:
  layer: warming
  code: EGX-5118
  severity: warning
  object: SecurityPolicy shop/rules
  field: spec.jwt.providers
  says: "audience"
repair: by hand
---
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: SecurityPolicy
metadata: {name: rules, namespace: shop}
spec:
  targetRefs: [{group: gateway.networking.k8s.io, kind: HTTPRoute, name: checkout}]
  jwt: {providers: [{name: login, issuer: 'https://issuer.example.com', remoteJWKS: {uri: 'http://10.1.0.4:3008/keys'}}]}
