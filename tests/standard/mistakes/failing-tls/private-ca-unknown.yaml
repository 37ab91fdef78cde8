mistake: The backend requires TLS, and no ConfigMap has its private CA
cluster: true
edit: {in: EndpointSlice shop/cart-1, right: "port: 3000", wrong: "port: 3443"}
answer:
  layer: warming
  code: EGX-5110
  object: Service shop/cart
  says: "speaks TLS"
  advises: "caCertificateRefs"
repair: by hand
