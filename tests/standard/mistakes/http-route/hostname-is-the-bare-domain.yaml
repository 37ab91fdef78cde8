mistake: The Route's hostname is example.com, which *.example.com doesn't match
edit: {right: "[shop.example.com]", wrong: "[example.com]"}
answer:
  layer: attachment
  code: EGX-1203
  object: HTTPRoute shop/checkout
  field: spec.hostnames
repair: by hand
