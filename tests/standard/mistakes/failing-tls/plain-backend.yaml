mistake: The BackendTLSPolicy targets a plain HTTP port
base: vault
edit: {in: EndpointSlice shop/cart-1, right: "port: 3443", wrong: "port: 3000"}
answer:
  layer: warming
  code: EGX-5112
  object: BackendTLSPolicy shop/cart
  says: "plain HTTP"
repair: by hand
