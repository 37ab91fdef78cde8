mistake: The port name in a manually created EndpointSlice doesn't match the Service's
reported: https://github.com/Kong/kong-operator/issues/2516
edit: {in: EndpointSlice shop/cart-1, right: "{name: http, port: 3000", wrong: "{port: 3000"}
answer:
  layer: IR
  code: EGX-2203
  object: HTTPRoute shop/checkout
  field: spec.rules[0].backendRefs[0].name
  line: "name: cart, port: 80}"
repair: by hand
