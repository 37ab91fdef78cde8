mistake: A ClientTrafficPolicy sets the Host header, which routing depends on
edit:
  in: Namespace shop
  right: "metadata: {name: shop, labels: {kubernetes.io/metadata.name: shop}}"
  wrong: |-
    metadata: {name: shop, labels: {kubernetes.io/metadata.name: shop}}
    ---
    apiVersion: gateway.envoyproxy.io/v1alpha1
    kind: ClientTrafficPolicy
    metadata: {name: headers, namespace: infra}
    spec:
      targetRefs: [{group: gateway.networking.k8s.io, kind: Gateway, name: edge}]
      headers: {earlyRequestHeaders: {set: [{name: host, value: shop.example.com}]}}
answer:
  layer: IR
  code: EGX-2211
  object: ClientTrafficPolicy infra/headers
  field: spec.headers.earlyRequestHeaders.set[0].name
  line: "name: host"
repair: by hand
