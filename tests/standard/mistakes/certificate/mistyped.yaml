mistake: The listener misspells the name of the certificate Secret
base: https
edit: {right: "{name: wildcard}]", wrong: "{name: wildcart}]"}
answer:
  layer: IR
  code: EGX-2101
  object: Gateway infra/edge
  field: spec.listeners[0].tls.certificateRefs[0]
request: https://shop.example.com:8443/cart
