mistake: The Service points to a database instead of an HTTP server
edit: {in: EndpointSlice shop/cart-1, right: "port: 3000", wrong: "port: 3301"}
answer:
  layer: warming
  code: EGX-5111
  object: Service shop/cart
  says: "valid HTTP"
repair: by hand
