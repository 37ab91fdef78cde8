mistake: The Service was never created
edit: {forgotten: Service shop/cart}
answer:
  layer: IR
  code: EGX-2201
  object: HTTPRoute shop/checkout
  field: spec.rules[0].backendRefs[0].name
  line: "name: cart, port: 80}"
repair: by hand
