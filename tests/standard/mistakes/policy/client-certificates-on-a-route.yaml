mistake: A ClientTrafficPolicy that requires client certificates targets a Route
edit:
  in: Namespace shop
  right: "metadata: {name: shop, labels: {kubernetes.io/metadata.name: shop}}"
  wrong: |-
    metadata: {name: shop, labels: {kubernetes.io/metadata.name: shop}}
    ---
    apiVersion: gateway.envoyproxy.io/v1alpha1
    kind: ClientTrafficPolicy
    metadata: {name: clients, namespace: shop}
    spec:
      targetSelectors: [{group: gateway.networking.k8s.io, kind: HTTPRoute, matchLabels: {}}]
      tls: {clientValidation: {mode: RequireAny}}
answer:
  layer: IR
  code: EGX-2211
  object: ClientTrafficPolicy shop/clients
  field: spec.targetSelectors[0].kind
  line: "targetSelectors:"
  says: "can't target the kind HTTPRoute"
repair: by hand
