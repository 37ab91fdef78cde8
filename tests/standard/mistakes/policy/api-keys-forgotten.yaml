mistake: The API key Secret was never created
edit:
  in: Namespace shop
  right: "metadata: {name: shop, labels: {kubernetes.io/metadata.name: shop}}"
  wrong: |-
    metadata: {name: shop, labels: {kubernetes.io/metadata.name: shop}}
    ---
    apiVersion: gateway.envoyproxy.io/v1alpha1
    kind: SecurityPolicy
    metadata: {name: guard, namespace: shop}
    spec:
      targetRefs: [{group: gateway.networking.k8s.io, kind: HTTPRoute, name: checkout}]
      apiKeyAuth: {credentialRefs: [{name: partners}], extractFrom: [{headers: [x-api-key]}]}
answer:
  layer: IR
  code: EGX-2211
  object: SecurityPolicy shop/guard
  field: spec.apiKeyAuth.credentialRefs[0]
  line: "credentialRefs"
repair: by hand
