mistake: The backendRef uses the pod port instead of the Service port
reported: https://github.com/cozystack/cozystack/pull/3235
edit: {right: "name: cart, port: 80}", wrong: "name: cart, port: 3000}"}
answer:
  layer: IR
  code: EGX-2201
  object: HTTPRoute shop/checkout
  field: spec.rules[0].backendRefs[0].port
