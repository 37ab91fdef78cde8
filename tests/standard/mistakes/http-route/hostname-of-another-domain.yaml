mistake: The Route's hostname doesn't match the listener's hostname
edit: {right: "[shop.example.com]", wrong: "[shop.example.org]"}
answer:
  layer: attachment
  code: EGX-1203
  object: HTTPRoute shop/checkout
  field: spec.hostnames
