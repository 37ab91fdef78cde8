mistake: The parentRef to a ListenerSet omits the kind, which defaults to Gateway
base: listener-set
edit: {right: "{kind: ListenerSet, name: own}", wrong: "{name: own}"}
answer:
  layer: attachment
  code: EGX-1103
  object: HTTPRoute shop/checkout
  field: spec.parentRefs[0].kind
  line: "- {name: own}"
request: http://shop.example.com:9000/cart
