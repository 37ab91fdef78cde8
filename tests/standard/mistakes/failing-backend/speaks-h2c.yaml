mistake: The backend is a gRPC server, and the Service has no appProtocol
cluster: true
# With appProtocol set, this gRPC server answers the test's GET with UNIMPLEMENTED, which is no success either.
repair: by hand
edit: {in: EndpointSlice shop/cart-1, right: "port: 3000", wrong: "port: 3200"}
answer:
  layer: warming
  code: EGX-5110
  object: Service shop/cart
  field: spec.ports[0].appProtocol
  says: "only HTTP/2"
