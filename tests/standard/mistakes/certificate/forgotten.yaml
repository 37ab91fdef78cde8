mistake: The certificate Secret was never created
reported: https://github.com/envoyproxy/gateway/issues/3491
base: https
edit: {forgotten: Secret infra/wildcard}
answer:
  layer: IR
  code: EGX-2101
  object: Gateway infra/edge
  field: spec.listeners[0].tls.certificateRefs[0]
  line: "certificateRefs"
request: https://shop.example.com:8443/cart
repair: by hand
