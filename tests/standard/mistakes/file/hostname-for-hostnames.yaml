mistake: The Route has `hostname` instead of `hostnames`
edit: {right: "hostnames: [shop.example.com]", wrong: "hostname: shop.example.com"}
answer:
  layer: attachment
  code: EGX-9103
  severity: warning
  object: HTTPRoute shop/checkout
  field: spec.hostname
