mistake: The Service has no ready pods
edit: {in: EndpointSlice shop/cart-1, right: "ready: true", wrong: "ready: false"}
answer:
  layer: IR
  code: EGX-2203
  object: HTTPRoute shop/checkout
  field: spec.rules[0].backendRefs[0].name
  line: "name: cart, port: 80}"
repair: by hand
