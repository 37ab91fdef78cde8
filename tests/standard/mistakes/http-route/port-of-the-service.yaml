mistake: The parentRef uses the Service port instead of the listener port
edit: {right: "sectionName: web", wrong: "port: 80"}
answer:
  layer: attachment
  code: EGX-1202
  object: HTTPRoute shop/checkout
  field: spec.parentRefs[0].port
  line: "infra, port: 80"
repair: by hand
