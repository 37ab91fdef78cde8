mistake: The parentRef refers to a Service, as in a service mesh
edit:
  right: "{name: edge, namespace: infra, sectionName: web}"
  wrong: "{group: '', kind: Service, name: cart}"
answer:
  layer: attachment
  code: EGX-1102
  object: HTTPRoute shop/checkout
  field: spec.parentRefs[0].kind
repair: by hand
