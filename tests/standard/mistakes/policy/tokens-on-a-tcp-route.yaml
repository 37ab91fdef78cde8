mistake: A SecurityPolicy requires JWT authentication on a TCPRoute
base: streams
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
      targetRefs: [{group: gateway.networking.k8s.io, kind: TCPRoute, name: queue}]
      jwt:
        providers:
        - name: ours
          remoteJWKS: {uri: "https://login.example.com/keys"}
ask: TCPRoute shop/queue
answer:
  layer: IR
  code: EGX-2211
  object: SecurityPolicy shop/guard
  field: spec.jwt
  line: "jwt:"
repair: by hand
