mistake: The `hostnames` field is a string instead of a list
edit: {right: "[shop.example.com]", wrong: "shop.example.com"}
answer:
  layer: attachment
  code: EGX-9102
  object: HTTPRoute shop/checkout
  field: spec.hostnames
  line: "hostnames: shop"
