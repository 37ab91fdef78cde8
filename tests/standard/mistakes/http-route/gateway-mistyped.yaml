mistake: The parentRef misspells the Gateway name
edit:
  right: "name: edge, namespace: infra, sectionName: web"
  wrong: "name: egde, namespace: infra, sectionName: web"
answer:
  layer: attachment
  code: EGX-1103
  object: HTTPRoute shop/checkout
  field: spec.parentRefs[0].name
