mistake: The application closes the connection without a response
edit: {in: EndpointSlice shop/cart-1, right: "port: 3000", wrong: "port: 3300"}
answer:
  layer: warming
  code: EGX-5111
  object: Service shop/cart
  says: "closes the connection"
repair: by hand
