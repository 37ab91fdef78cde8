mistake: The backend's certificate has expired
base: vault
edit: {in: EndpointSlice shop/cart-1, right: "port: 3443", wrong: "port: 3444"}
answer:
  layer: warming
  code: EGX-5112
  object: BackendTLSPolicy shop/cart
  says: "expired"
repair: by hand
