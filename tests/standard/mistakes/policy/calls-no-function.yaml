mistake: The Lua script of an EnvoyExtensionPolicy defines envoy_on_requests instead of envoy_on_request
edit:
  in: Namespace shop
  right: "metadata: {name: shop, labels: {kubernetes.io/metadata.name: shop}}"
  wrong: |-
    metadata: {name: shop, labels: {kubernetes.io/metadata.name: shop}}
    ---
    apiVersion: gateway.envoyproxy.io/v1alpha1
    kind: EnvoyExtensionPolicy
    metadata: {name: guard, namespace: shop}
    spec:
      targetRefs: [{group: gateway.networking.k8s.io, kind: HTTPRoute, name: checkout}]
      lua: [{type: Inline, inline: "function envoy_on_requests(handle) end"}]
answer:
  layer: IR
  code: EGX-2211
  object: EnvoyExtensionPolicy shop/guard
  field: spec.lua[0].inline
  line: "inline"
