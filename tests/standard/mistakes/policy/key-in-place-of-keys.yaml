mistake: The local JWKS is a single key instead of a key set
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
      jwt:
        optional: true
        providers:
        - name: ours
          localJWKS: {type: Inline, inline: '{"kty": "oct", "k": "YSBzZWNyZXQ"}'}
answer:
  layer: IR
  code: EGX-2211
  object: SecurityPolicy shop/guard
  field: spec.jwt.providers[0].localJWKS.inline
  line: "localJWKS"
