mistake: The Gateway allows ListenerSets only from its own namespace
base: listener-set
edit: {right: "allowedListeners: {namespaces: {from: All}}", wrong: "allowedListeners: {namespaces: {from: Same}}"}
answer:
  layer: attachment
  code: EGX-1204
  object: Gateway infra/edge
  field: spec.allowedListeners.namespaces
request: http://shop.example.com:9000/cart
