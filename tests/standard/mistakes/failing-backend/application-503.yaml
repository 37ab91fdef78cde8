mistake: The application responds with 503, which looks like an Envoy error
edit: {in: EndpointSlice shop/cart-1, right: "port: 3000", wrong: "port: 3503"}
answer:
  layer: warming
  code: EGX-5108
  object: Service shop/cart
  says: "itself responds with 503"
repair: by hand
