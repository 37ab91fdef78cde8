mistake: A new version of the application responds with 500
cluster: true
edit: {in: EndpointSlice shop/cart-1, right: "port: 3000", wrong: "port: 3500"}
answer:
  layer: warming
  code: EGX-5108
  advises: "--by path"
  object: Service shop/cart
  says: "the gateway works"
repair: by hand
