mistake: The API key was rotated, and the clients still send the old one
headers: {x-api-key: key}
edit: {right: "a2V5", wrong: "bmV3"}
answer:
  layer: warming
  code: EGX-5118
  severity: warning
  object: SecurityPolicy shop/rules
  field: spec.apiKeyAuth.credentialRefs
  says: "API key"
repair: by hand
---
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: SecurityPolicy
metadata: {name: rules, namespace: shop}
spec:
  targetRefs: [{group: gateway.networking.k8s.io, kind: HTTPRoute, name: checkout}]
  apiKeyAuth: {credentialRefs: [{name: keys}], extractFrom: [{headers: [x-api-key]}]}
---
apiVersion: v1
kind: Secret
metadata: {name: keys, namespace: shop}
data: {acme: a2V5}
