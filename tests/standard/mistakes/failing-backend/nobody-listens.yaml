mistake: The pods don't listen on the Service's target port
cluster: true
edit: {in: EndpointSlice shop/cart-1, right: "port: 3000", wrong: "port: 3999"}
answer:
  layer: warming
  code: EGX-5105
  object: Service shop/cart
  field: spec.ports[0].targetPort
  says: "refuses connections"
repair: by hand
