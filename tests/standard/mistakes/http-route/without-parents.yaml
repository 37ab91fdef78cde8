mistake: The Route omits parentRefs
edit:
  right: |2
      parentRefs:
      - {name: edge, namespace: infra, sectionName: web}
  wrong: ""
answer:
  layer: attachment
  code: EGX-1101
  object: HTTPRoute shop/checkout
  field: spec.parentRefs
  line: "spec:\n  hostnames: [shop"
repair: by hand
