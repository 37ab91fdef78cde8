mistake: The Route's hostname is one label deeper than the wildcard certificate
base: https
request: https://shop.example.com:8443/cart
edit: {in: HTTPRoute shop/checkout, right: "[shop.example.com]", wrong: "[eu.shop.example.com]"}
answer:
  layer: IR
  code: EGX-2105
  severity: warning
  object: Gateway infra/edge
  field: spec.listeners[0].tls.certificateRefs
  says: "eu.shop.example.com"
  line: "certificateRefs"
repair: by hand
