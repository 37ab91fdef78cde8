mistake: The external authorization service is in another namespace, and no ReferenceGrant allows the reference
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
      extAuth: {http: {backendRefs: [{name: site, namespace: infra, port: 80}]}}
answer:
  layer: IR
  code: EGX-2211
  object: SecurityPolicy shop/guard
  field: spec.extAuth.http.backendRefs[0].namespace
  line: "extAuth"
