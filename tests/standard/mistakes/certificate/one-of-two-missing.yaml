mistake: One of two certificates is missing
reported: https://github.com/kgateway-dev/kgateway/issues/13963
base: https
edit: {right: "[{name: wildcard}]", wrong: "[{name: wildcard}, {name: other}]"}
ask: Gateway infra/edge
answer:
  layer: IR
  code: EGX-2101
  severity: warning
  object: Gateway infra/edge
  field: spec.listeners[0].tls.certificateRefs[1]
request: https://shop.example.com:8443/cart
repair: by hand
