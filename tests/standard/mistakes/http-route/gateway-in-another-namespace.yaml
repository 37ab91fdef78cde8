mistake: The parentRef omits the Gateway's namespace
edit: {right: "name: edge, namespace: infra, sectionName: web", wrong: "name: edge, sectionName: web"}
answer:
  layer: attachment
  code: EGX-1103
  object: HTTPRoute shop/checkout
  field: spec.parentRefs[0].namespace
