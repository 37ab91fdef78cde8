mistake: The ListenerSet's parentRef omits the Gateway's namespace
base: listener-set
edit: {in: ListenerSet shop/own, right: "{name: edge, namespace: infra}", wrong: "{name: edge}"}
answer:
  layer: attachment
  code: EGX-1103
  object: ListenerSet shop/own
  field: spec.parentRef.namespace
  line: "parentRef: {name: edge}"
request: http://shop.example.com:9000/cart
