mistake: One of two parentRefs refers to a listener that doesn't exist
edit:
  right: |2
      - {name: edge, namespace: infra, sectionName: web}
  wrong: |2
      - {name: edge, namespace: infra, sectionName: web}
      - {name: edge, namespace: infra, sectionName: wep}
answer:
  layer: attachment
  code: EGX-1201
  object: HTTPRoute shop/checkout
  field: spec.parentRefs[1].sectionName
  line: "sectionName: wep"
repair: by hand
