mistake: The parentRef refers to a ListenerSet, but its sectionName is a listener of the Gateway
base: listener-set
edit: {right: "{kind: ListenerSet, name: own}", wrong: "{kind: ListenerSet, name: own, sectionName: web}"}
answer:
  layer: attachment
  code: EGX-1201
  object: HTTPRoute shop/checkout
  field: spec.parentRefs[0].sectionName
request: http://shop.example.com:9000/cart
repair: by hand
