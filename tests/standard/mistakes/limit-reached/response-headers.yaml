mistake: The application sends 100 kB of cookies
edit: {in: EndpointSlice shop/cart-1, right: "port: 3000", wrong: "port: 3302"}
answer:
  layer: warming
  code: EGX-5111
  object: Service shop/cart
  says: "response headers"
repair: by hand
