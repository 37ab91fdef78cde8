mistake: The backendRef misspells the Service name
edit: {right: "name: cart, port: 80}", wrong: "name: crat, port: 80}"}
answer:
  layer: IR
  code: EGX-2201
  object: HTTPRoute shop/checkout
  field: spec.rules[0].backendRefs[0].name
