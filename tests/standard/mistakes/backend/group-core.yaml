mistake: The backendRef sets the Service's group to `core` instead of an empty string
edit: {right: "{name: cart, port: 80}", wrong: "{group: core, kind: Service, name: cart, port: 80}"}
answer:
  layer: IR
  code: EGX-2202
  object: HTTPRoute shop/checkout
  field: spec.rules[0].backendRefs[0].group
