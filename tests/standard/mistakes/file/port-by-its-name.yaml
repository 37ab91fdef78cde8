mistake: The backendRef has a port name instead of a port number
edit: {in: HTTPRoute shop/checkout, right: "port: 80", wrong: "port: http"}
answer:
  layer: attachment
  code: EGX-9102
  object: HTTPRoute shop/checkout
  field: spec.rules[0].backendRefs[0].port
  line: "port: http"
repair: by hand
