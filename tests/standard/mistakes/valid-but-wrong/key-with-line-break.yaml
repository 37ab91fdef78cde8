mistake: The API key ends with a newline from `echo key | base64`
headers: {x-api-key: key}
edit: {right: "a2V5", wrong: "a2V5Cg=="}
answer:
  layer: IR
  code: EGX-2217
  severity: warning
  object: SecurityPolicy shop/rules
  field: spec.apiKeyAuth.credentialRefs[0]
  says: "line break"
  line: "apiKeyAuth"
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
