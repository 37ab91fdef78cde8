mistake: The only backend still has weight 0 after a canary rollout
edit: {right: "{name: cart, port: 80}", wrong: "{name: cart, port: 80, weight: 0}"}
answer:
  layer: IR
  code: EGX-2204
  object: HTTPRoute shop/checkout
  field: spec.rules[0].backendRefs[0].weight
repair: by hand
