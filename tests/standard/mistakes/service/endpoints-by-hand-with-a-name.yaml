mistake: A manually created EndpointSlice has a hostname instead of an IP address
edit: {in: EndpointSlice shop/cart-1, right: "addresses: [10.1.0.4]", wrong: "addresses: [cart.internal]"}
answer:
  layer: IR
  code: EGX-2202
  object: EndpointSlice shop/cart-1
  field: endpoints[0].addresses[0]
repair: by hand
