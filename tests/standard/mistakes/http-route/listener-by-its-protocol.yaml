mistake: The parentRef's sectionName is the listener's protocol instead of its name
edit: {right: "sectionName: web", wrong: "sectionName: http"}
answer:
  layer: attachment
  code: EGX-1201
  object: HTTPRoute shop/checkout
  field: spec.parentRefs[0].sectionName
repair: by hand
