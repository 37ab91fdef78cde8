mistake: The rule has `backendRef` instead of `backendRefs`
edit: {in: HTTPRoute shop/checkout, right: "backendRefs: [{name: cart, port: 80}]", wrong: "backendRef: {name: cart, port: 80}"}
answer:
  layer: IR
  code: EGX-2204
  object: HTTPRoute shop/checkout
  field: spec.rules[0].backendRef
