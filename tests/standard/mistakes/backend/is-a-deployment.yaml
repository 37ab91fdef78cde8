mistake: The backendRef refers to a Deployment instead of a Service
edit: {right: "{name: cart, port: 80}", wrong: "{kind: Deployment, name: cart, port: 80}"}
answer:
  layer: IR
  code: EGX-2202
  object: HTTPRoute shop/checkout
  field: spec.rules[0].backendRefs[0].kind
