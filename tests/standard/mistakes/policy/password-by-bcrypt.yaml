mistake: The passwords are hashed with bcrypt (`htpasswd -B`), but Envoy supports only SHA-1 (`htpasswd -s`)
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
      basicAuth: {users: {name: users}}
answer:
  layer: IR
  code: EGX-2211
  object: SecurityPolicy shop/guard
  field: spec.basicAuth.users
  line: "basicAuth"
repair: by hand
---
apiVersion: v1
kind: Secret
metadata: {name: users, namespace: shop}
stringData: {.htpasswd: "ann:$2y$05$abcdefghijklmnopqrstuv"}
