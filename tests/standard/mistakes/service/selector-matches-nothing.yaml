mistake: The Service's selector matches no pods
reported: https://github.com/nginx/nginx-gateway-fabric/issues/3139
edit: {forgotten: EndpointSlice shop/cart-1}
answer:
  layer: IR
  code: EGX-2203
  object: HTTPRoute shop/checkout
  field: spec.rules[0].backendRefs[0].name
  line: "name: cart, port: 80}"
repair: by hand
