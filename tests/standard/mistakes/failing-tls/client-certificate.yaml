mistake: The backend requires a client certificate
base: vault
edit: {in: EndpointSlice shop/cart-1, right: "port: 3443", wrong: "port: 3445"}
answer:
  layer: warming
  code: EGX-5112
  object: BackendTLSPolicy shop/cart
  says: "client certificate"
repair: by hand
