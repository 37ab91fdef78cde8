mistake: The authorization rule misspells the JWT provider name
headers: {authorization: Bearer $TOKEN}
edit: {right: "provider: login", wrong: "provider: logon"}
answer:
  layer: IR
  code: EGX-2215
  object: SecurityPolicy shop/rules
  field: spec.authorization.rules[0].principal.jwt.provider
  says: "did you mean login"
---
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: SecurityPolicy
metadata: {name: rules, namespace: shop}
spec:
  targetRefs: [{group: gateway.networking.k8s.io, kind: HTTPRoute, name: checkout}]
  jwt: {providers: [{name: login, issuer: 'https://issuer.example.com', remoteJWKS: {uri: 'http://10.1.0.4:3008/keys'}}]}
  authorization: {defaultAction: Deny, rules: [{action: Allow, principal: {jwt: {provider: login, scopes: [read]}}}]}
