mistake: One of the Gateway's Routes has a failing backend
ask: Gateway infra/edge
edit: {in: EndpointSlice shop/cart-1, right: "port: 3000", wrong: "port: 3500"}
answer:
  layer: warming
  code: EGX-5120
  severity: warning
  object: Gateway infra/edge
  says: "1 Route"
repair: by hand
