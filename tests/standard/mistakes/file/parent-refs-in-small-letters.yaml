mistake: The `parentRefs` field name is all lowercase
edit:
  right: |2
      parentRefs:
      - {name: edge, namespace: infra, sectionName: web}
  wrong: |2
      parentrefs: [{name: edge, namespace: infra, sectionName: web}]
answer:
  layer: attachment
  code: EGX-1101
  object: HTTPRoute shop/checkout
  field: spec.parentrefs
